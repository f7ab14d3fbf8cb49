package rpc

import (
	"context"

	"github.com/ssmr/ssmr/internal/object"
)

// RPC method numbers of this package. They are part of the wire format, so only append new ones. A new number must not equal
// an existing one with reportWaitsFlag or sessionFlag.
const (
	MethodExecute uint16 = 0x0101
	MethodRead    uint16 = 0x0102
	MethodNext    uint16 = 0x0103
	MethodClose   uint16 = 0x0104
	MethodStatus  uint16 = 0x0105
	// 0x0106 is retired.

	MethodEvaluate            uint16 = 0x0107
	MethodValidate            uint16 = 0x0108
	MethodPin                 uint16 = 0x0109
	MethodRelease             uint16 = 0x010a
	MethodUnpin               uint16 = 0x010b
	MethodArrived             uint16 = 0x010c
	MethodCoordinatorStatus   uint16 = 0x010d
	MethodTransactions        uint16 = 0x010e
	_                         uint16 = 0x010f // formerly counters, which package server now reports
	MethodSingleEntry         uint16 = 0x0110
	MethodLock                uint16 = 0x0111
	MethodUnlock              uint16 = 0x0112
	MethodPlacementGroupSizes uint16 = 0x0113
	MethodHandOverLocks       uint16 = 0x0114
	MethodRenewCursors        uint16 = 0x0115

	MethodPinTogether     uint16 = 0x0120
	MethodUndecidedTables uint16 = 0x0121
	MethodFollowerRead    uint16 = 0x0122
	MethodReportReads     uint16 = 0x0123
	MethodInstallation    uint16 = 0x0124
	MethodReadChanges     uint16 = 0x0125

	MethodListPlacementGroups uint16 = 0x0126
	MethodLockWaits           uint16 = 0x0127

	MethodDelegate uint16 = 0x0130
	MethodRevoke   uint16 = 0x0131

	MethodReclaimLocks uint16 = 0x0140
)

// Network is the subset of transport.Transport that this package uses.
type Network interface {
	Node() object.NodeID
	Handle(method uint16, h func(ctx context.Context, from object.NodeID, req []byte) ([]byte, error))
	Call(ctx context.Context, to object.NodeID, method uint16, req []byte) ([]byte, error)
}

// Remote implements Service and Client for another node. It encodes each call, sends it once, and decodes the response.
type Remote struct {
	Node object.NodeID
	// Call has the contract of Network.Call.
	Call func(ctx context.Context, to object.NodeID, method uint16, req []byte) ([]byte, error)
}

// handlers decodes the requests of other nodes for this node's Service.
type handlers struct {
	Service
	checkAssign func([]byte) error
}

// RegisterService passes the calls of other nodes to local. checkAssign validates the oracle's command in a single-entry
// commit. If it is nil, such commits are rejected.
func RegisterService(network Network, local Service, checkAssign func([]byte) error) {
	s := handlers{local, checkAssign}
	network = WaitReportingNetwork{network}
	network.Handle(MethodExecute, s.handleExecute)
	network.Handle(MethodSingleEntry, s.handleSingleEntry)
	network.Handle(MethodRead, s.handleRead)
	network.Handle(MethodFollowerRead, s.handleFollowerRead)
	network.Handle(MethodReportReads, s.handleReportReads)
	network.Handle(MethodNext, s.handleNext)
	network.Handle(MethodClose, s.handleClose)
	network.Handle(MethodRenewCursors, s.handleRenewCursors)
	network.Handle(MethodStatus, s.handleStatus)
	network.Handle(MethodEvaluate, s.handleEvaluate)
	network.Handle(MethodValidate, s.handleValidate)
	network.Handle(MethodPin, s.handlePin)
	network.Handle(MethodPinTogether, s.handlePinTogether)
	network.Handle(MethodUndecidedTables, s.handleUndecidedTables)
	network.Handle(MethodRelease, s.handleRelease)
	network.Handle(MethodUnpin, s.handleUnpin)
	network.Handle(MethodArrived, s.handleArrived)
	network.Handle(MethodTransactions, s.handleTransactions)
	network.Handle(MethodInstallation, s.handleInstallation)
	network.Handle(MethodLock, s.handleLock)
	network.Handle(MethodUnlock, s.handleUnlock)
	network.Handle(MethodLockWaits, s.handleLockWaits)
	network.Handle(MethodHandOverLocks, s.handleHandOverLocks)
	network.Handle(MethodPlacementGroupSizes, s.handlePlacementGroupSizes)
	network.Handle(MethodListPlacementGroups, s.handleListPlacementGroups)
	network.Handle(MethodReadChanges, s.handleReadChanges)
}

// clientHandlers decodes the requests of other nodes for this node's Client.
type clientHandlers struct{ Client }

// RegisterClient passes the calls of other nodes to local.
func RegisterClient(network Network, local Client) {
	c := clientHandlers{local}
	network = WaitReportingNetwork{network}
	network.Handle(MethodCoordinatorStatus, c.handleCoordinatorStatus)
	network.Handle(MethodReclaimLocks, c.handleReclaimLocks)
	network.Handle(MethodDelegate, c.handleDelegate)
	network.Handle(MethodRevoke, c.handleRevoke)
}
