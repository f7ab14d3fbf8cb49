package datadir

import (
	"errors"
	"fmt"

	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/object"
)

// wrongDirError reports that the cluster expects this node to have a different data directory.
type wrongDirError struct {
	text  string
	cause error // may be nil
}

func (e *wrongDirError) Error() string { return e.text }

func (e *wrongDirError) Unwrap() error { return e.cause }

// ErrRemoved means that the node has been decommissioned. Test for it with errors.Is.
var ErrRemoved = errors.New("the node has been removed from the cluster")

// IsWrong reports whether err says that the cluster expects the node to have a different data directory.
func IsWrong(err error) bool { return errors.As(err, new(*wrongDirError)) }

// errReplaced returns the error for a data directory that has been permanently replaced. The directory lacks the
// writes that the cluster has acknowledged since then.
func errReplaced(path string, node object.NodeID) error {
	return &wrongDirError{text: fmt.Sprintf("data directory %s has been replaced by another one, in a repair or replacement of node %q, and cannot be used again; "+
		"start the node with its newest data directory, or start it with an empty directory and run \"ssmr-server replace %s\"", path, node, node)}
}

// RemovedError returns the error for the data directory of a node that has been decommissioned.
func RemovedError(path string, node object.NodeID) error {
	return &wrongDirError{cause: ErrRemoved, text: fmt.Sprintf("node %q has been removed from the cluster, so data directory %s cannot be used again and may be deleted; "+
		"to add the node again, start it with an empty data directory and --join", node, path)}
}

// UnexpectedError returns the error for a new or outdated data directory of a node that the cluster knows with another.
func UnexpectedError(path string, node object.NodeID) error {
	return &wrongDirError{text: fmt.Sprintf("the cluster expects node %q to have a different data directory than %s, which is new or outdated; "+
		"start the node with its previous data directory, or, if that is permanently lost, run \"ssmr-server replace %s\" with this configuration",
		node, path, node)}
}

// SupersededError returns the error for a data directory that a recovery has left behind.
func SupersededError(path string, node object.NodeID) error {
	return &wrongDirError{text: fmt.Sprintf("the cluster was recovered without data directory %s, which cannot be used again; "+
		"start the node with an empty directory and run \"ssmr-server replace %s\"", path, node)}
}

// ForgottenError returns the error for a data directory whose join or whose replicas the oracle no longer knows.
func ForgottenError(path string, node object.NodeID) error {
	return &wrongDirError{text: fmt.Sprintf("the cluster has lost its record of node %q or of its replicas, probably because other nodes were restored from old copies; "+
		"data directory %s may hold the only copy of some writes. To keep them, see \"ssmr-server help recover\"; "+
		"otherwise join with an empty data directory and a new name, and decommission this node if the cluster lists it", node, path)}
}

// errDataDirVersion returns the error for a data directory whose version this binary does not support.
func errDataDirVersion(path string, version int) error {
	advice := "Upgrade through release " + format.BaselineRelease + ": start it on all nodes, and run ALTER CLUSTER FINALIZE UPGRADE"
	if version > format.Supported().Max {
		advice = "Use a newer ssmr-server; a node cannot be rolled back after an upgrade is finalized"
	}
	return fmt.Errorf("%w. %s", &format.VersionError{Subject: "data directory " + path, Version: version}, advice)
}
