package nft

import (
	"bytes"
	"errors"

	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"
)

type (
	// InRange holds when an address, protocol or port is between From and To, inclusive. The
	// bounds are wire forms, as in elements.
	InRange struct {
		Field    Field
		From, To []byte
	}
	// Transport holds when the bytes at Offset from the start of the transport header equal Value.
	Transport struct {
		Offset uint32
		Value  []byte
	}
)

// Is holds when an address, protocol or port has this wire form.
func Is(f Field, value []byte) InRange { return InRange{Field: f, From: value, To: value} }

// FromLinkNamed holds when a packet arrived on the link with exactly this name.
func FromLinkNamed(name string) FromLink {
	padded := make([]byte, unix.IFNAMSIZ)
	copy(padded, name)
	return FromLink{Prefix: string(padded)}
}

func (s InRange) compile(c *compiler) error {
	r := c.load(s.Field)
	c.next = r
	size := int(c.b.t.family.typeOf(s.Field).Bytes)
	from, to := s.From[:min(size, len(s.From))], s.To[:min(size, len(s.To))]
	if bytes.Equal(from, to) {
		c.add(&expr.Cmp{Op: expr.CmpOpEq, Register: r, Data: from})
	} else {
		c.add(&expr.Range{Op: expr.CmpOpEq, Register: r, FromData: from, ToData: to})
	}
	return nil
}

func (s Transport) compile(c *compiler) error {
	c.add(
		&expr.Payload{DestRegister: c.next, Base: expr.PayloadBaseTransportHeader, Offset: s.Offset, Len: uint32(len(s.Value))},
		&expr.Cmp{Op: expr.CmpOpEq, Register: c.next, Data: s.Value},
	)
	return nil
}

// RewritePort holds for TCP or UDP packets whose destination port (or source port, with Source) is
// From, and changes it to To. Unlike NAT, it does not touch the connection's other packets.
type RewritePort struct {
	Protocol uint8
	Source   bool
	From, To uint16
}

func (s RewritePort) compile(c *compiler) error {
	offset, checksum := uint32(2), uint32(6)
	if s.Source {
		offset = 0
	}
	if s.Protocol == unix.IPPROTO_TCP {
		checksum = 16
	}
	err := errors.Join(Is(Proto, Protocol(s.Protocol)).compile(c), Transport{offset, Port(s.From)[:2]}.compile(c))
	c.add(
		&expr.Immediate{Register: c.next, Data: Port(s.To)[:2]},
		&expr.Payload{OperationType: expr.PayloadWrite, SourceRegister: c.next, Base: expr.PayloadBaseTransportHeader, Offset: offset, Len: 2,
			CsumType: expr.CsumTypeInet, CsumOffset: checksum},
	)
	return err
}
