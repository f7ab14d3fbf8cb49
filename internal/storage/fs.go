//go:build !fault

package storage

import "github.com/cockroachdb/pebble/v2/vfs"

// systemFS returns the operating system's file system.
func systemFS() FS { return vfs.Default }
