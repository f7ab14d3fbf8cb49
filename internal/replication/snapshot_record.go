package replication

import (
	"cmp"
	"encoding/json"

	"github.com/hashicorp/raft"

	"github.com/ssmr/ssmr/internal/format"
)

// storedSnapshot is the on-disk form of a snapshotRecord. It defines explicit JSON keys, which Raft's types lack.
type storedSnapshot struct {
	Version            raft.SnapshotVersion `json:"version"`
	ID                 string               `json:"id"`
	Index              uint64               `json:"index"`
	Term               uint64               `json:"term"`
	Servers            []storedServer       `json:"servers"`
	ConfigurationIndex uint64               `json:"configuration_index"`
	Size               int64                `json:"size"`
	State              uint64               `json:"state"`
}

type storedServer struct {
	Suffrage raft.ServerSuffrage `json:"suffrage"`
	ID       raft.ServerID       `json:"id"`
	Address  raft.ServerAddress  `json:"address"`
}

func (r *snapshotRecord) encode() ([]byte, error) {
	s := storedSnapshot{
		Version: r.Version, ID: r.ID, Index: r.Index, Term: r.Term, ConfigurationIndex: r.ConfigurationIndex, Size: r.Size, State: r.State,
	}
	for _, server := range r.Configuration.Servers {
		s.Servers = append(s.Servers, storedServer(server))
	}
	return json.Marshal(&s)
}

func decodeSnapshotRecord(b []byte) (*snapshotRecord, error) {
	var s storedSnapshot
	if err := format.Unmarshal(b, &s); err != nil {
		return nil, err
	}
	r := &snapshotRecord{State: s.State, SnapshotMeta: raft.SnapshotMeta{
		Version: s.Version, ID: s.ID, Index: s.Index, Term: s.Term, ConfigurationIndex: s.ConfigurationIndex, Size: s.Size,
	}}
	r.State = cmp.Or(r.State, r.Index)
	for _, server := range s.Servers {
		r.Configuration.Servers = append(r.Configuration.Servers, raft.Server(server))
	}
	return r, nil
}
