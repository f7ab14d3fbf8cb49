package replication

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

// around pauses before a call. Its caller must defer the result, which pauses after the call.
func (h PauseHook) around(call string) (after func()) {
	h.before(call)
	return func() { h.after(call) }
}
