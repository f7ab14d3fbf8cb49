package upgrade

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"sync/atomic"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/testhooks/crashpoint"
)

// methodVersion sends a request and returns a reply. Method numbers are part of the wire format, so never change them.
const methodVersion uint16 = 0x0354

// request asks a node for its versions.
type request struct {
	// Require makes the node raise its data directory to this version first, if its binary supports it.
	Require int `json:"require,omitempty"`
	// Refresh makes the node load the latest cluster record first.
	Refresh bool `json:"refresh,omitempty"`
	// Barrier asks for the progress of the node's replicas. It needs format.UpgradeBarrier.
	Barrier *barrierRequest `json:"barrier,omitempty"`
}

// reply describes the binary and the data directory of a node.
type reply struct {
	MinVersion int    `json:"min_version"`
	MaxVersion int    `json:"max_version"`
	DataDirID  string `json:"data_dir_id"`
	// Barrier answers request.Barrier.
	Barrier barrierReply `json:"barrier,omitzero"`
}

func (r reply) supported() format.Range { return format.Range{Min: r.MinVersion, Max: r.MaxVersion} }

// Record gives access to the cluster record. oracle.Cache implements it.
type Record interface {
	Catalog() *catalog.Snapshot
	Changed() <-chan struct{}
	RefreshPlaces(context.Context) error
	UpdateCluster(ctx context.Context, edit func(snap *catalog.Snapshot, next *catalog.Cluster) error) error
}

// Transport makes calls between nodes, including calls of a node to itself.
type Transport interface {
	Handle(method uint16, h func(ctx context.Context, from object.NodeID, req []byte) ([]byte, error))
	Call(ctx context.Context, to object.NodeID, method uint16, req []byte) ([]byte, error)
}

// Config describes a node. All fields are required.
type Config struct {
	Node      object.NodeID
	DataDirID string
	Supported format.Range
	// RequireVersion durably keeps binaries without the given version from opening the data directory, and from
	// connecting to the node. It has no effect if that version or a later one is required already.
	RequireVersion func(version int) error
	Record         Record
	Transport      Transport
	Replicas       Replicas
	Logger         *slog.Logger
	// CrashPoints is nil except in tests.
	CrashPoints crashpoint.Hook
}

// Service is one node's part in upgrades.
type Service struct {
	cfg      Config
	required atomic.Int64 // a version that Config.RequireVersion has succeeded with
}

// New returns a Service that answers the calls of other nodes.
func New(cfg Config) *Service {
	s := &Service{cfg: cfg}
	cfg.Transport.Handle(methodVersion, s.handle)
	return s
}

func (s *Service) handle(ctx context.Context, _ object.NodeID, b []byte) ([]byte, error) {
	var req request
	err := format.Unmarshal(b, &req)
	if err == nil && req.Refresh {
		err = s.cfg.Record.RefreshPlaces(ctx)
	}
	if err == nil && s.cfg.Supported.Contains(req.Require) {
		err = s.require(req.Require)
	}
	r := reply{MinVersion: s.cfg.Supported.Min, MaxVersion: s.cfg.Supported.Max, DataDirID: s.cfg.DataDirID}
	if err == nil && req.Barrier != nil {
		r.Barrier, err = s.handleBarrier(ctx, req.Barrier)
	}
	if err != nil {
		return nil, err
	}
	return json.Marshal(r)
}

func (s *Service) require(version int) error {
	if int64(version) <= s.required.Load() {
		return nil
	}
	s.cfg.CrashPoints.BeforeStep(crashpoint.Upgrade, "RequireVersion")
	err := s.cfg.RequireVersion(version)
	s.cfg.CrashPoints.AfterStep(crashpoint.Upgrade, "RequireVersion")
	if err == nil {
		s.required.Store(int64(version))
	}
	return err
}

// Adopt raises the data directory to the cluster's version, which a new directory lacks. It fails if the binary does
// not support that version.
func (s *Service) Adopt() error {
	version := s.cfg.Record.Catalog().Cluster.Version
	if version > s.cfg.Supported.Max {
		return fmt.Errorf("the cluster has format version %d, but this server supports format %s; upgrade ssmr-server on this node", version, s.cfg.Supported)
	}
	return s.require(version)
}

// Follow calls Adopt after each change of the catalog, because the node may have started with a stale one. It returns
// nil when ctx ends, or the error of Adopt.
func (s *Service) Follow(ctx context.Context) error {
	if version := s.cfg.Record.Catalog().Cluster.Version; 0 < version && version < s.cfg.Supported.Max {
		s.cfg.Logger.Info("the upgrade is not finalized", "cluster_version", version, "supported_version", s.cfg.Supported.Max)
	}
	for {
		changed := s.cfg.Record.Changed()
		if err := s.Adopt(); err != nil {
			return err
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return nil
		}
	}
}
