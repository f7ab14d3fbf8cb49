package replication

import (
	"fmt"

	"github.com/hashicorp/raft"
)

// PauseHook lets tests delay a goroutine before and after each call from Raft into this package, and before a message or a
// proposal reaches Raft. Its argument is a text such as "before DeleteRange". The methods of a nil PauseHook do nothing.
type PauseHook func(point string)

func (h PauseHook) before(call string) {
	if h != nil {
		h("before " + call)
	}
}

func (h PauseHook) after(call string) {
	if h != nil {
		h("after " + call)
	}
}

// beforeMessage pauses before a message reaches Raft's main goroutine. Each kind of message is a point of its own.
func (h PauseHook) beforeMessage(message any) {
	if h == nil {
		return
	}
	if req, ok := message.(*raft.AppendEntriesRequest); ok && len(req.Entries) > 0 {
		h("before entries")
		return
	}
	h(fmt.Sprintf("before %T", message))
}

// around pauses before a call. Its caller must defer the result, which pauses after the call.
func (h PauseHook) around(call string) (after func()) {
	h.before(call)
	return func() { h.after(call) }
}
