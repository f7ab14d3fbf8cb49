package rpc

import (
	"context"
	"encoding/binary"
	"time"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/observe/waits"
)

// reportWaitsFlag is set in the method number of a call whose statement records its waits. Only the leader knows
// whether a request has waited for a lock, so it then appends a report to its response: for each of reportedWaits, a
// duration in nanoseconds as eight big-endian bytes. The flag and the report are part of the wire format.
const reportWaitsFlag uint16 = 0x0080

// sessionFlag is set in the method number of a call whose request ends with the process ID of its session, as four
// big-endian bytes. The leader shows the ID while the request waits for a lock.
const sessionFlag uint16 = 0x0040

var reportedWaits = [...]waits.Event{waits.RowLock, waits.Move}

// MayWaitForLocks reports whether a call of the method may wait for row locks. Such a method accepts reportWaitsFlag and
// sessionFlag.
func MayWaitForLocks(method uint16) bool {
	switch method {
	case MethodExecute, MethodSingleEntry, MethodRead, MethodEvaluate, MethodLock, MethodDelegate:
		return true
	}
	return false
}

// WaitReportingNetwork adds reports of waits to the calls and handlers of a Network.
type WaitReportingNetwork struct{ Network }

// Handle registers h, and also the variants with flags if the method accepts them.
func (n WaitReportingNetwork) Handle(method uint16, h func(context.Context, object.NodeID, []byte) ([]byte, error)) {
	if !MayWaitForLocks(method) {
		n.Network.Handle(method, h)
		return
	}
	n.handleWithSession(method, h)
	n.handleWithSession(method|reportWaitsFlag, func(ctx context.Context, from object.NodeID, req []byte) ([]byte, error) {
		ctx, recorder := waits.Record(ctx)
		answer, err := h(ctx, from, req)
		if err != nil {
			return nil, err
		}
		for _, event := range reportedWaits {
			answer = binary.BigEndian.AppendUint64(answer, uint64(recorder.Total(event)))
		}
		return answer, nil
	})
}

// handleWithSession registers h with and without sessionFlag.
func (n WaitReportingNetwork) handleWithSession(method uint16, h func(context.Context, object.NodeID, []byte) ([]byte, error)) {
	n.Network.Handle(method, h)
	n.Network.Handle(method|sessionFlag, func(ctx context.Context, from object.NodeID, req []byte) ([]byte, error) {
		end := len(req) - 4
		if end < 0 {
			return nil, ErrMalformed
		}
		return h(waits.WithSession(ctx, binary.BigEndian.Uint32(req[end:])), from, req[:end:end])
	})
}

// Call records the call as a wait if ctx has a recorder, together with the waits that the other node reports. It may write
// to the spare capacity of req, so concurrent calls must not share a request.
func (n WaitReportingNetwork) Call(ctx context.Context, to object.NodeID, method uint16, req []byte) ([]byte, error) {
	recorder, acceptsFlags := waits.From(ctx), MayWaitForLocks(method)
	if pid := waits.Session(ctx); pid != 0 && acceptsFlags {
		method, req = method|sessionFlag, binary.BigEndian.AppendUint32(req, pid)
	}
	if recorder == nil || to == n.Node() {
		return n.Network.Call(ctx, to, method, req)
	}
	defer waits.Begin(ctx, waits.OtherNode).End()
	if !acceptsFlags {
		return n.Network.Call(ctx, to, method, req)
	}
	answer, err := n.Network.Call(ctx, to, method|reportWaitsFlag, req)
	if err != nil {
		return nil, err
	}
	end := len(answer) - 8*len(reportedWaits)
	if end < 0 {
		return nil, ErrMalformed
	}
	for i, event := range reportedWaits {
		recorder.AddRemote(event, time.Duration(binary.BigEndian.Uint64(answer[end+8*i:])))
	}
	return answer[:end], nil
}
