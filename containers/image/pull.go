package image

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/url"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"

	"github.com/google/go-containerregistry/pkg/authn"
	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"github.com/google/go-containerregistry/pkg/v1/types"
	"github.com/opencontainers/go-digest"

	"github.com/skiff-k8s/skiff/containers/internal/diskspace"
	"github.com/skiff-k8s/skiff/internal/atomicfile"
)

type fetcher struct {
	dir       string
	reg       Registries
	transport *reach

	mu    sync.Mutex
	busy  map[string]chan struct{}
	users map[string]int // pulls that still need a blob
}

func newFetcher(dir string, reg Registries) (*fetcher, error) {
	r, err := newReach(reg)
	if err != nil {
		return nil, err
	}
	return &fetcher{dir: dir, reg: reg, transport: r, busy: map[string]chan struct{}{}, users: map[string]int{}}, nil
}

// sources lists where to look for ref: its mirrors, then its registry.
func (f *fetcher) sources(ref name.Reference) ([]name.Reference, error) {
	host := ref.Context().RegistryStr()
	var out []name.Reference
	for _, u := range slices.Concat(f.reg.Mirrors[strings.Replace(host, name.DefaultRegistry, "docker.io", 1)], f.reg.Mirrors["*"]) {
		base, err := url.Parse(u)
		if err != nil {
			return nil, fmt.Errorf("mirror %q: %w", u, err)
		}
		repo := base.Host + "/" + strings.TrimPrefix(strings.Trim(base.Path, "/")+"/"+ref.Context().RepositoryStr(), "/")
		sep := ":"
		if _, ok := ref.(name.Digest); ok {
			sep = "@"
		}
		m, err := f.parse(repo + sep + ref.Identifier())
		if err != nil {
			return nil, err
		}
		out = append(out, m)
	}
	return append(out, ref), nil
}

func (f *fetcher) parse(ref string) (name.Reference, error) {
	r, err := name.ParseReference(ref)
	if err != nil {
		return nil, fmt.Errorf("image reference %q: %w", ref, err)
	}
	host := r.Context().RegistryStr()
	if f.transport.speaksPlain(host) || isLoopback(host) {
		return name.ParseReference(ref, name.Insecure)
	}
	return r, nil
}

func (f *fetcher) options(ctx context.Context, ref name.Reference, auth Auth) []remote.Option {
	if auth == (Auth{}) {
		auth = f.reg.Auth[strings.Replace(ref.Context().RegistryStr(), name.DefaultRegistry, "docker.io", 1)]
	}
	a := authn.Anonymous
	if auth != (Auth{}) {
		a = authn.FromConfig(authn.AuthConfig{
			Username: auth.Username, Password: auth.Password, Auth: auth.Auth,
			IdentityToken: auth.IdentityToken, RegistryToken: auth.RegistryToken,
		})
	}
	return []remote.Option{
		remote.WithContext(ctx), remote.WithAuth(a), remote.WithTransport(f.transport),
		remote.WithUserAgent("skiff"),
		remote.WithPlatform(v1.Platform{OS: "linux", Architecture: runtime.GOARCH}),
	}
}

// Pull brings the image from its registry, or a built-in one from skiff itself.
func (s *Store) Pull(ctx context.Context, ref string, auth Auth) (*Image, error) {
	parsed, err := s.fetcher.parse(ref)
	if err != nil {
		return nil, err
	}
	full := display(parsed.Name())
	if s.cfg.Builtin != nil {
		built, err := s.cfg.Builtin(full)
		if err != nil {
			return nil, err
		}
		if built != nil {
			return s.addBuiltin(ctx, built, full)
		}
	}
	sources, err := s.fetcher.sources(parsed)
	if err != nil {
		return nil, err
	}
	var errs []error
	for i, src := range sources {
		own := auth
		if i < len(sources)-1 {
			own = Auth{} // a mirror is another host: the registry's credentials are not for it
		}
		img, err := s.pullOnce(ctx, parsed, src, own)
		if err == nil {
			if len(errs) > 0 {
				s.cfg.Logger.Warn("mirrors failed", "image", full, "from", src.Context().RegistryStr(), "err", errors.Join(errs...))
			}
			return img, nil
		}
		if ctx.Err() != nil {
			return nil, fmt.Errorf("pull %s: %w", full, ctx.Err())
		}
		if i < len(sources)-1 {
			err = fmt.Errorf("mirror %s: %w", src.Context().RegistryStr(), err)
		}
		errs = append(errs, err)
	}
	return nil, fmt.Errorf("pull %s: %w", full, errors.Join(errs...))
}

// pullOnce pulls from one source, as long as that sends something.
func (s *Store) pullOnce(ctx context.Context, ref, src name.Reference, auth Auth) (*Image, error) {
	sub, stop := s.fetcher.follow(ctx, display(ref.Name()), s.cfg.Logger)
	defer stop()
	progressOf(sub).loopback = isLoopback(src.Context().RegistryStr())
	img, err := s.pullFrom(sub, ref, src, auth)
	if err != nil && ctx.Err() == nil && sub.Err() != nil {
		return nil, context.Cause(sub)
	}
	return img, err
}

func (s *Store) pullFrom(ctx context.Context, ref, src name.Reference, auth Auth) (*Image, error) {
	puller, err := remote.NewPuller(s.fetcher.options(ctx, src, auth)...)
	if err != nil {
		return nil, err
	}
	var tags []string
	if t, ok := ref.(name.Tag); ok {
		tags = []string{display(t.Name())}
	}
	repository := display(ref.Context().Name())
	// HEAD checks the credentials too, and does not count against Docker Hub's pull limit.
	// Not every registry supports it; GET explains any other failure.
	if head, err := puller.Head(ctx, src); err == nil {
		if img, err := s.tag(repository+"@"+head.Digest.String(), tags); !errors.Is(err, ErrNotFound) {
			return img, err
		}
	}
	desc, err := puller.Get(ctx, src)
	if err != nil {
		return nil, err
	}
	if desc.MediaType == types.DockerManifestSchema1 || desc.MediaType == types.DockerManifestSchema1Signed {
		return nil, fmt.Errorf("%s has a Docker schema 1 manifest, which is no longer supported: push the image again with a current tool", ref)
	}
	img, err := desc.Image()
	if err != nil {
		return nil, err
	}
	m, err := img.Manifest()
	if err != nil {
		return nil, err
	}
	if err := checkManifest(m); err != nil {
		return nil, err
	}
	total := m.Config.Size
	for _, l := range m.Layers {
		total += l.Size
	}
	progressOf(ctx).total.Store(total)
	config, err := img.RawConfigFile()
	if err != nil {
		return nil, fmt.Errorf("read image configuration: %w", err)
	}
	digests := []string{repository + "@" + desc.Digest.String()}
	var blobs []string
	var mu sync.Mutex
	discard := false
	defer func() {
		for _, b := range blobs {
			if err := s.fetcher.done(b, discard); err != nil {
				s.cfg.Logger.Warn("layer blob not removed", "path", b, "err", err)
			}
		}
	}()
	out, err := s.add(ctx, config, len(m.Layers), tags, digests, func(ctx context.Context, i int, chain digest.Digest) (opener, error) {
		l, err := img.LayerByDigest(m.Layers[i].Digest)
		if err != nil {
			return nil, err
		}
		path, err := s.fetcher.stage(ctx, src.Context().RegistryStr(), l, func() bool {
			_, err := s.cfg.Layers.Get(chain)
			return err == nil
		})
		if err != nil || path == "" {
			return alreadyUnpacked, err
		}
		mu.Lock()
		blobs = append(blobs, path)
		mu.Unlock()
		return func() (io.ReadCloser, error) {
			f, err := os.Open(path)
			if err != nil {
				return nil, fmt.Errorf("open layer blob: %w", err)
			}
			return decompress(f)
		}, nil
	})
	discard = err == nil || errors.Is(err, diskspace.ErrNearlyFull)
	return out, err
}

// stage downloads a layer's blob unless it is here, and returns its path; it stays
// there until done. There is none if another pull has unpacked the layer meanwhile. The
// digest is checked while it is read.
func (f *fetcher) stage(ctx context.Context, registry string, l v1.Layer, unpacked func() bool) (_ string, err error) {
	d, err := l.Digest()
	if err != nil {
		return "", fmt.Errorf("layer digest: %w", err)
	}
	// Per registry: a slow one must not hold up the same blob from another.
	release, err := f.acquire(ctx, registry+"/"+d.Hex)
	if err != nil {
		return "", err
	}
	defer release()
	path := filepath.Join(f.dir, d.Hex)
	f.mu.Lock()
	f.users[path]++
	f.mu.Unlock()
	defer func() {
		if err != nil {
			err = errors.Join(err, f.done(path, false))
		}
	}()
	if _, err := os.Stat(path); err == nil {
		return path, nil
	}
	if unpacked() {
		return "", f.done(path, false)
	}
	in, err := l.Compressed()
	if err != nil {
		return "", fmt.Errorf("download layer %s: %w", d, err)
	}
	defer func() { _ = in.Close() }()
	err = atomicfile.Fill(path, 0o600, atomicfile.Durable, func(w io.Writer) error {
		_, err := diskspace.NewGuard(f.dir).Copy(w, in)
		return err
	})
	if err != nil {
		return "", fmt.Errorf("download layer %s: %w", d, err)
	}
	return path, nil
}

// done says that a pull no longer needs a blob. The last to need it removes it if it is
// unpacked; what an interrupted pull leaves, the next one goes on from.
func (f *fetcher) done(path string, unpacked bool) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.users[path]--; f.users[path] > 0 {
		return nil
	}
	delete(f.users, path)
	if !unpacked {
		return nil
	}
	if err := os.Remove(path); err != nil && !errors.Is(err, os.ErrNotExist) {
		return fmt.Errorf("remove layer blob: %w", err)
	}
	return nil
}

func (f *fetcher) acquire(ctx context.Context, key string) (func(), error) {
	for {
		f.mu.Lock()
		wait, busy := f.busy[key]
		if !busy {
			done := make(chan struct{})
			f.busy[key] = done
			f.mu.Unlock()
			return func() {
				f.mu.Lock()
				delete(f.busy, key)
				f.mu.Unlock()
				close(done)
			}, nil
		}
		f.mu.Unlock()
		select {
		case <-wait:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}
