package datadir

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"hash/crc32"
	"maps"
	"slices"

	"github.com/ssmr/ssmr/configs"
	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/server/cluster/membership"
)

// Identity is the content of the identity file. It records which node and cluster own a data directory.
type Identity struct {
	// Format is the lowest format version that a binary must support to use the data directory; see package upgrade.
	Format  int           `json:"format"`
	Cluster string        `json:"cluster"`
	Node    object.NodeID `json:"node"`
	// Incarnation counts the node's starts on this data directory. It keeps command IDs unique across restarts.
	Incarnation uint64 `json:"incarnation"`
	// DataDirID is a random ID that is assigned when the data directory is created.
	DataDirID string `json:"folder"`
	// Formed is true once the data directory is a member of a cluster, after which the node no longer waits for its
	// peers at startup. Until then, Join is set if it has asked to join a cluster.
	Formed bool      `json:"formed"`
	Join   JoinState `json:"join,omitempty"`
	// Founders identifies the cluster. It maps each founding node to its first data directory ID, and never changes.
	Founders map[object.NodeID]string `json:"founders,omitempty"`
	// Founding holds the settings that the cluster was founded with, and Accepted those of this node's last start.
	Founding membership.Settings `json:"founding"`
	Accepted membership.Settings `json:"accepted"`
	// Record is the newest cluster record that the node has seen.
	Record catalog.Cluster `json:"record"`
	// Fault is set if the stores must not be used.
	Fault *Fault `json:"fault,omitempty"`
	// Recoveries lists a random ID for each time that the cluster was rebuilt with recovery.Recover, oldest first.
	Recoveries []string `json:"recoveries,omitempty"`
	// Superseded is true if the cluster was recovered without this data directory.
	Superseded bool `json:"superseded,omitempty"`
	// Installing is set while the stores of a recovery are being moved into place. It names the subdirectory that
	// receives the old stores.
	Installing string `json:"installing,omitempty"`
	// ResetChangeLog is true from an accepted loss of data until the oracle has invalidated the consumers of the change log.
	ResetChangeLog bool `json:"reset_change_log,omitempty"`
	// Checksum is the CRC-32 of the compact JSON encoding of the identity without this field.
	Checksum uint32 `json:"checksum,omitempty"`
}

// encode returns the content of the identity file.
func (id Identity) encode() ([]byte, error) {
	var err error
	if id.Checksum, err = id.ComputeChecksum(); err != nil {
		return nil, err
	}
	text, err := json.MarshalIndent(id, "", "  ")
	return append(text, '\n'), err
}

// ComputeChecksum returns the value that the field Checksum must have.
func (id Identity) ComputeChecksum() (uint32, error) {
	id.Checksum = 0
	text, err := json.Marshal(id)
	return crc32.ChecksumIEEE(text), err
}

// RaiseIncarnation moves the incarnation above those of the node's earlier generations. Partitions remember the last
// incarnation, and reject commands that carry a lower one.
func (id *Identity) RaiseIncarnation() {
	if generation := id.Record.Node(id.Node).Generation; generation > 1 && id.Incarnation>>32 < generation {
		id.Incarnation = generation<<32 + 1
	}
}

// ClusterID returns a secret that is unique to the cluster. It is a hash of the founders' data directory IDs, which are
// random.
func (id Identity) ClusterID() []byte {
	sum := sha256.New()
	for _, node := range slices.Sorted(maps.Keys(id.Founders)) {
		fmt.Fprintf(sum, "%s=%s;", node, id.Founders[node])
	}
	return sum.Sum(nil)
}

// Epoch returns the transport's epoch, which identifies the cluster and its latest recovery. It is empty if the node is
// not a member.
func (id Identity) Epoch() string {
	if !id.Formed {
		return ""
	}
	sum := sha256.Sum256(fmt.Append(id.ClusterID(), id.Recoveries))
	return hex.EncodeToString(sum[:8])
}

// CheckMembership returns an error unless a record lists the data directory with the given identity and path.
func CheckMembership(record *catalog.Cluster, id Identity, path string) error {
	switch n := record.Node(id.Node); {
	case n == nil:
		return ForgottenError(path, id.Node)
	case n.State == catalog.NodeRemoved:
		return RemovedError(path, id.Node)
	case n.DataDirID != id.DataDirID:
		return errReplaced(path, id.Node)
	}
	return nil
}

// JoinState says how far a data directory that belongs to no cluster yet has got with joining one.
type JoinState string

const (
	// JoinPending may have been admitted, so it must not found a cluster.
	JoinPending JoinState = "pending"
	// JoinRejected is unknown to any cluster, so it may be used with another node name or cluster name.
	JoinRejected JoinState = "rejected"
)

// Applicant describes the node as it is configured. If the configuration has no labels, the node keeps its recorded ones.
func (id Identity) Applicant(cfg *configs.Config) membership.Applicant {
	a := membership.Applicant{
		Name: cfg.Node, Address: cfg.ClusterAddress(), Labels: cfg.Labels, DataDirID: id.DataDirID,
		MinVersion: format.Supported().Min, MaxVersion: format.Supported().Max,
	}
	if n := id.Record.Node(cfg.Node); n != nil && a.Labels == nil {
		a.Labels = n.Labels
	}
	return a
}

// OtherNodes returns the other nodes of the cluster in order.
func (id Identity) OtherNodes() []object.NodeID {
	return slices.DeleteFunc(id.Record.Members(), func(node object.NodeID) bool { return node == id.Node })
}

// IncarnationSkip is added to the incarnation after a salvage or a recovery. A damaged or outdated data directory may have
// no record of the node's latest starts, and the new incarnation must be higher than any that those starts used.
const IncarnationSkip = 1 << 16
