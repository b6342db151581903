package image

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"

	v1 "github.com/google/go-containerregistry/pkg/v1"
)

const (
	// maxDocument bounds a manifest, index or configuration. It is the manifest size that the
	// OCI distribution specification expects registries to accept.
	maxDocument = 4 << 20
	// maxTokens bounds the decoded size of a document: two bytes of JSON can fill a large struct.
	maxTokens = 100_000
	// maxZstdWindow is the default limit of the zstd command.
	maxZstdWindow = 128 << 20
	// maxLayers is the most that overlayfs can stack.
	maxLayers = 500
	// maxNesting bounds a chain of indexes.
	maxNesting = 8
	// maxUser bounds the USER of an image, which is part of every image list.
	maxUser = 1024
	// maxVolumes bounds the VOLUMEs of an image, each of which is copied for every container.
	maxVolumes = 256
)

var (
	errDocumentTooLarge = fmt.Errorf("document exceeds the limit of %d MiB", maxDocument>>20)
	errNestedTooDeep    = fmt.Errorf("image indexes exceed the limit of %d levels", maxNesting)
)

// readDocument reads JSON that is small enough to decode.
func readDocument(r io.Reader) ([]byte, error) {
	raw, err := io.ReadAll(io.LimitReader(r, maxDocument+1))
	if err != nil {
		return nil, err
	}
	return raw, checkDocument(raw)
}

func checkDocument(raw []byte) error {
	if len(raw) > maxDocument {
		return errDocumentTooLarge
	}
	d := json.NewDecoder(bytes.NewReader(raw))
	d.UseNumber()
	for range maxTokens {
		if _, err := d.Token(); err == io.EOF {
			return nil
		} else if err != nil {
			return fmt.Errorf("invalid JSON: %w", err)
		}
	}
	return fmt.Errorf("document exceeds the limit of %d JSON tokens", maxTokens)
}

// checkEmbedded applies the limits to manifests that an index carries in its descriptors.
func checkEmbedded(raw []byte, depth int) error {
	if depth > maxNesting {
		return errNestedTooDeep
	}
	var index struct{ Manifests []struct{ Data []byte } }
	if err := json.Unmarshal(raw, &index); err != nil {
		return err
	}
	for _, m := range index.Manifests {
		if len(m.Data) == 0 {
			continue
		}
		if err := checkDocument(m.Data); err != nil {
			return err
		}
		if err := checkEmbedded(m.Data, depth+1); err != nil {
			return err
		}
	}
	return nil
}

// checkManifest runs before anything that the manifest refers to is downloaded. The registry
// client stops reading a blob at its declared size, unless that is negative.
func checkManifest(m *v1.Manifest) error {
	if m.Config.Size > maxDocument {
		return fmt.Errorf("image configuration: %w", errDocumentTooLarge)
	}
	for _, d := range append([]v1.Descriptor{m.Config}, m.Layers...) {
		if d.Size < 0 {
			return fmt.Errorf("blob %s has the invalid size %d", d.Digest, d.Size)
		}
	}
	return nil
}

// parseConfig decodes the configuration of an image with the given number of layers.
func parseConfig(raw []byte, layers int) (*v1.ConfigFile, error) {
	var file v1.ConfigFile
	err := checkDocument(raw)
	if err == nil {
		err = json.Unmarshal(raw, &file)
	}
	switch {
	case err != nil:
		return nil, fmt.Errorf("parse image configuration: %w", err)
	case layers > maxLayers:
		return nil, fmt.Errorf("image exceeds the limit of %d layers", maxLayers)
	case layers != len(file.RootFS.DiffIDs):
		return nil, fmt.Errorf("image has %d layers and %d diff IDs", layers, len(file.RootFS.DiffIDs))
	case len(file.Config.User) > maxUser:
		return nil, fmt.Errorf("image user exceeds the limit of %d bytes", maxUser)
	case len(file.Config.Volumes) > maxVolumes:
		return nil, fmt.Errorf("image exceeds the limit of %d volumes", maxVolumes)
	}
	return &file, nil
}
