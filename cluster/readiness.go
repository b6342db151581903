package cluster

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/skiff-k8s/skiff/cluster/internal/admin"
	"github.com/skiff-k8s/skiff/cluster/internal/config"
	"github.com/skiff-k8s/skiff/cluster/internal/node"
	"github.com/skiff-k8s/skiff/cluster/internal/serving"
)

// notifySocket is where systemd expects sd_notify(3) messages. It is empty outside a unit of
// Type=notify.
type notifySocket string

// takeNotifySocket removes the socket from the environment, so that no child process reports
// readiness on behalf of the unit.
func takeNotifySocket() notifySocket {
	defer os.Unsetenv("NOTIFY_SOCKET")
	return notifySocket(os.Getenv("NOTIFY_SOCKET"))
}

func (s notifySocket) ready(warnings io.Writer) {
	if s == "" {
		return
	}
	conn, err := net.Dial("unixgram", string(s))
	if err == nil {
		defer conn.Close()
		if err = conn.SetWriteDeadline(time.Now().Add(probeTimeout)); err == nil {
			_, err = io.WriteString(conn, "READY=1\n")
		}
	}
	if err != nil {
		fmt.Fprintf(warnings, "warning: systemd was not notified of readiness: %v\n", err)
	}
}

// waitAgent returns once the agent's node is Ready. The kubelet must be listening too, because
// the Ready condition may date from before a restart.
func waitAgent(ctx context.Context, n *config.NodeConfig, p config.Paths) error {
	creds, err := admin.JoinedCredentials(p)
	if err != nil {
		return err
	}
	defer creds.Conns.CloseAll()
	client, err := node.Client(n, creds)
	if err != nil {
		return err
	}
	return serving.Poll(ctx, 250*time.Millisecond, func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, probeTimeout)
		defer cancel()
		own, err := client.CoreV1().Nodes().Get(ctx, n.NodeName, metav1.GetOptions{})
		if err != nil {
			return err
		}
		if ready, why := nodeReady(own); !ready {
			return why
		}
		conn, err := new(net.Dialer).DialContext(ctx, "tcp", netip.AddrPortFrom(n.NodeIPs[0], n.KubeletPort).String())
		if err != nil {
			return err
		}
		return conn.Close()
	})
}
