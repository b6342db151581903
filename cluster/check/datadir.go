package check

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"

	"github.com/skiff-k8s/skiff/internal/atomicfile"
	"github.com/skiff-k8s/skiff/internal/fstree"
)

const useLocalDisk = "choose a --data-dir on ext4, XFS or Btrfs; in a container, mount a volume there"

// fileSystemNames are for error messages. Whether a file system works is probed.
var fileSystemNames = map[uint32]string{
	unix.OVERLAYFS_SUPER_MAGIC: "overlayfs", unix.NFS_SUPER_MAGIC: "NFS", unix.FUSE_SUPER_MAGIC: "FUSE", unix.V9FS_MAGIC: "9p",
	unix.MSDOS_SUPER_MAGIC: "FAT", unix.EXFAT_SUPER_MAGIC: "exFAT", unix.RAMFS_MAGIC: "ramfs", unix.ECRYPTFS_SUPER_MAGIC: "eCryptfs",
	unix.CIFS_SUPER_MAGIC: "SMB", unix.SMB2_SUPER_MAGIC: "SMB", 0x2fc12fc1: "ZFS",
}

// dataFileSystem checks the data directory and the runtime's directory, which may be a separate mount.
func dataFileSystem(c Config) Requirement {
	r := Requirement{Name: "data file system"}
	r.Mend, r.Problem = inspect(existingParent(c.DataDir), false)
	if r.Problem == nil && !c.ExternalRuntime {
		r.Mend, r.Problem = inspect(existingParent(filepath.Join(c.DataDir, "containers")), true)
	}
	return r
}

func existingParent(dir string) string {
	for dir != filepath.Dir(dir) && exists(dir) != nil {
		dir = filepath.Dir(dir)
	}
	return dir
}

func inspect(dir string, forContainers bool) (fix string, problem error) {
	var st unix.Statfs_t
	switch err := unix.Statfs(dir+"/.", &st); {
	case err != nil:
		return "choose another --data-dir", fmt.Errorf("%s: %w", dir, err)
	case st.Flags&unix.ST_RDONLY != 0:
		return "remount it with mount -o remount,rw, or choose another --data-dir", fmt.Errorf("%s is mounted read-only", dir)
	case !forContainers:
		return "", nil
	case st.Flags&unix.ST_NOEXEC != 0:
		return "remount it with mount -o remount,exec, or choose another --data-dir", fmt.Errorf("%s is mounted noexec, so containers cannot start", dir)
	}
	err := probeLayers(dir)
	if err == nil {
		return "", nil
	}
	if errors.Is(err, unix.ENOSPC) || errors.Is(err, unix.EDQUOT) {
		return "free some space, or choose another --data-dir", fmt.Errorf("%s has no free space or inodes", dir)
	}
	if name, ok := fileSystemNames[uint32(st.Type)]; ok {
		dir += " is on " + name + " and"
	}
	return useLocalDisk, fmt.Errorf("%s cannot hold container layers: %w", dir, err)
}

// probeLayers tries what the runtime does with image layers.
func probeLayers(parent string) error {
	dir, err := os.MkdirTemp(parent, atomicfile.TempPrefix+"check-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	for _, name := range overlayDirs {
		if err := os.Mkdir(filepath.Join(dir, name), 0o700); err != nil {
			return err
		}
	}
	if exists(filepath.Join(dir, "UPPERDIR")) == nil {
		return errors.New("file names are not case-sensitive")
	}
	if err := unix.Setxattr(dir, "trusted.overlay.opaque", []byte("y"), 0); err != nil {
		return fmt.Errorf("set an extended attribute: %w", err)
	}
	if err := probeOverlay(dir); err != nil {
		return fmt.Errorf("mount a writable overlay: %w", err)
	}
	return nil
}

// overlayDirs are both mount options and the probe's directories for them.
var overlayDirs = []string{"lowerdir", "upperdir", "workdir"}

// probeOverlay never attaches its mount, so none is left if the process is killed.
func probeOverlay(dir string) error {
	config, err := unix.Fsopen("overlay", unix.FSOPEN_CLOEXEC)
	if errors.Is(err, unix.ENODEV) || errors.Is(err, unix.ENOSYS) {
		return nil // a property of the kernel, not of the directory
	}
	if err != nil {
		return err
	}
	defer unix.Close(config)
	base, err := os.Open(dir) // its path may contain the options' separators
	if err != nil {
		return err
	}
	defer base.Close()
	for _, name := range overlayDirs {
		if err := unix.FsconfigSetString(config, name, filepath.Join(fstree.ProcPath(base), name)); err != nil {
			return err
		}
	}
	if err := unix.FsconfigCreate(config); err != nil {
		return err
	}
	root, err := unix.Fsmount(config, unix.FSMOUNT_CLOEXEC, 0)
	if err != nil {
		return err
	}
	defer unix.Close(root)
	return unix.Symlinkat("target", root, "link")
}
