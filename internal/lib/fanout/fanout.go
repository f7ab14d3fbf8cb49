// Package fanout combines the messages that concurrent goroutines send to the same destination.
//
//	var round fanout.Round
//	for _, p := range partitions {
//		member := round.Join()
//		go func() {
//			defer member.Leave()
//			read(member.Attach(ctx), p) // the transport calls fanout.From(ctx).Hold
//		}()
//	}
//	round.Seal()
//
// The messages are sent when every member has either provided one or left. A member should leave before it starts work
// that sends nothing. If it does not, it delays the others by at most Round.MaxDelay.
package fanout

import (
	"cmp"
	"context"
	"sync"
	"time"
)

// Destination receives the messages of a round. It must be comparable.
type Destination interface {
	// SendTogether sends one or more messages, which it may modify. It must not block.
	SendTogether(messages [][]byte)
}

// Round collects messages and sends them once. The zero value is ready to use, and is safe for concurrent use.
type Round struct {
	// MaxDelay limits how long a message waits for the other members. Default: 2 ms.
	MaxDelay time.Duration

	sending sync.Once

	mu      sync.Mutex // guards the fields below, and Member.left
	awaited int        // members that have not left
	sealed  bool
	sent    bool
	held    map[Destination][][]byte
	timer   *time.Timer
}

// Member is one sender in a Round. A nil Member belongs to no round, and its methods do nothing.
type Member struct {
	round *Round
	left  bool
}

// Join adds a member.
func (r *Round) Join() *Member {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.awaited++
	return &Member{round: r}
}

// Seal says that all members have joined.
func (r *Round) Seal() {
	r.mu.Lock()
	r.sealed = true
	r.unlockAndSendIfComplete()
}

func (r *Round) unlockAndSendIfComplete() {
	complete := r.sealed && r.awaited == 0 && !r.sent
	if !complete && r.timer == nil && r.held != nil {
		r.timer = time.AfterFunc(cmp.Or(r.MaxDelay, 2*time.Millisecond), r.send)
	}
	r.mu.Unlock()
	if complete {
		r.send()
	}
}

func (r *Round) send() {
	r.sending.Do(func() {
		r.mu.Lock()
		held := r.held
		r.held, r.sent = nil, true
		if r.timer != nil {
			r.timer.Stop()
		}
		r.mu.Unlock()
		for to, messages := range held {
			to.SendTogether(messages)
		}
	})
}

// Hold adds a message to the round, and leaves it. If Hold returns false, the caller must send the message itself.
func (m *Member) Hold(to Destination, message []byte) bool {
	if m == nil {
		return false
	}
	defer m.Leave()
	r := m.round
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.sent {
		return false
	}
	if r.held == nil {
		r.held = make(map[Destination][][]byte)
	}
	r.held[to] = append(r.held[to], message)
	return true
}

// Leave stops the round from waiting for m. It is idempotent.
func (m *Member) Leave() {
	if m == nil {
		return
	}
	m.round.mu.Lock()
	if !m.left {
		m.left = true
		m.round.awaited--
	}
	m.round.unlockAndSendIfComplete()
}

// Flush ends the round early. When it returns, all held messages have been passed to their destinations.
func (m *Member) Flush() {
	if m != nil {
		m.round.send()
	}
}

type contextKey struct{}

// Attach returns a context that carries m.
func (m *Member) Attach(ctx context.Context) context.Context {
	if m == nil {
		return ctx
	}
	return context.WithValue(ctx, contextKey{}, m)
}

// From returns the context's Member, or nil if it has none.
func From(ctx context.Context) *Member {
	m, _ := ctx.Value(contextKey{}).(*Member)
	return m
}
