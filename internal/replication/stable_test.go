package replication

import (
	"errors"
	"testing"
)

// vote stores a vote as Raft does.
func (f *logFixture) vote(term uint64, candidate string) error {
	if err := f.log.SetUint64(keyVoteTerm, term); err != nil {
		return err
	}
	return f.log.Set(keyVoteCandidate, []byte(candidate))
}

func TestCrashLeavesNoHalfOfAVote(t *testing.T) {
	f := newLogFixture(t, Limits{})
	if err := errors.Join(f.vote(2, "a"), f.log.SetUint64(keyVoteTerm, 5)); err != nil {
		t.Fatal(err)
	}
	f.disk = f.disk.Crash()
	f.store.Close()
	f.open(Limits{})
	term, termErr := f.log.GetUint64(keyVoteTerm)
	candidate, candidateErr := f.log.Get(keyVoteCandidate)
	if err := errors.Join(termErr, candidateErr); err != nil || term != 2 || string(candidate) != "a" {
		t.Errorf("the vote is for %q in term %d (%v), want the one for a in term 2", candidate, term, err)
	}
}

func TestTermsAndVotesNeverGoBack(t *testing.T) {
	f := newLogFixture(t, Limits{})
	if err := errors.Join(f.log.SetUint64(keyCurrentTerm, 256), f.log.SetUint64(keyCurrentTerm, 256), f.vote(256, "a"), f.vote(256, "a")); err != nil {
		t.Fatal(err)
	}
	for what, err := range map[string]error{
		"an earlier term":           f.log.SetUint64(keyCurrentTerm, 255),
		"a vote in an earlier term": f.vote(255, "a"),
		"a second vote":             f.vote(256, "b"),
	} {
		if !errors.Is(err, errInvariant) {
			t.Errorf("%s: got %v, want a violation", what, err)
		}
	}
}
