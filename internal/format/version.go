package format

import "fmt"

// Version is the newest format version. It must be raised whenever a format gains something that the previous version
// cannot read. The cluster handshake sends it as one byte.
//
// Neither constant says what a node may write. That depends on the cluster's version; see catalog.Cluster.Require.
const Version = 14

// MinVersion is the baseline: the oldest supported version of a cluster, a data directory or a backup. A cluster that was
// upgraded to it can still hold records and log entries of earlier versions, so their decoders must stay.
const MinVersion = 12

// ServedVersion is the lowest version that a node serves clients with, and that its peers must support. A cluster with an earlier
// version is raised to it when its nodes start. The features of this version therefore need no gate, except in replicas.
const ServedVersion = 13

// BaselineRelease is the release that upgrades earlier versions to MinVersion.
const BaselineRelease = "0.1.0"

// pretendNext makes a binary support one more version than exists, for the tests of upgrades. It is set by the linker:
//
//	go build -ldflags '-X github.com/ssmr/ssmr/internal/format.pretendNext=true'
var pretendNext string

// PretendsNext reports whether the binary was built to pretend that it is the next version.
func PretendsNext() bool { return pretendNext != "" }

// Range is a range of format versions that includes both ends.
type Range struct{ Min, Max int }

// Supported returns the versions that this binary can read and write.
func Supported() Range {
	if PretendsNext() {
		return Range{MinVersion, Version + 1}
	}
	return Range{MinVersion, Version}
}

// Contains reports whether version is in the range.
func (r Range) Contains(version int) bool { return r.Min <= version && version <= r.Max }

// Overlaps reports whether the ranges have a version in common.
func (r Range) Overlaps(other Range) bool { return max(r.Min, other.Min) <= min(r.Max, other.Max) }

// String returns "version 12" or "versions 12 to 14".
func (r Range) String() string {
	if r.Min == r.Max {
		return fmt.Sprintf("version %d", r.Min)
	}
	return fmt.Sprintf("versions %d to %d", r.Min, r.Max)
}

// VersionError reports a peer or stored data whose format version this binary does not support.
type VersionError struct {
	Subject string // what has the other version, such as `node "n2"`
	Version int
}

// Error names the version and the supported ones.
func (e *VersionError) Error() string {
	age := "an older"
	if e.Version > Supported().Max {
		age = "a newer"
	}
	return fmt.Sprintf("%s has format version %d, of %s ssmr-server; this server supports format %s", e.Subject, e.Version, age, Supported())
}

// Check returns a *VersionError if this binary does not support version.
func Check(subject string, version int) error {
	if !Supported().Contains(version) {
		return &VersionError{Subject: subject, Version: version}
	}
	return nil
}
