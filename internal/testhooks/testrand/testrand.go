// Package testrand seeds the random inputs of tests. The seed is 1 unless the environment variable TEST_SEED gives
// another, so a test gets the same inputs on every run:
//
//	TEST_SEED=$RANDOM go test ./internal/storage
package testrand

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"os"
	"strconv"
	"sync"
)

// Logger is the part of testing.TB that this package needs.
type Logger interface {
	Helper()
	Logf(format string, args ...any)
}

// Seed returns the seed of this run, and logs it. It panics if TEST_SEED is not a number.
func Seed(t Logger) uint64 {
	t.Helper()
	seed := environmentSeed()
	t.Logf("TEST_SEED=%d", seed)
	return seed
}

// New returns a generator that starts from Seed. It is not safe for concurrent use.
func New(t Logger) *rand.Rand {
	t.Helper()
	return rand.New(rand.NewPCG(Seed(t), 0))
}

// Shared returns the process's generator for concurrent workloads. The seed fixes its numbers, but the scheduler
// decides which goroutine gets each of them. A sequential test uses New instead, so that it can be repeated alone.
func Shared() *rand.Rand { return shared() }

var shared = sync.OnceValue(func() *rand.Rand {
	return rand.New(&lockedSource{source: rand.NewPCG(environmentSeed(), 0)})
})

type lockedSource struct {
	mu     sync.Mutex
	source rand.Source
}

func (s *lockedSource) Uint64() uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.source.Uint64()
}

func environmentSeed() uint64 {
	seed, err := strconv.ParseUint(cmp.Or(os.Getenv("TEST_SEED"), "1"), 10, 64)
	if err != nil {
		panic(fmt.Sprintf("invalid TEST_SEED: %v", err))
	}
	return seed
}
