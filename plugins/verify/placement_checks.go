package verify

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/ssmr/ssmr/plugins/host"
	"github.com/ssmr/ssmr/plugins/placement"
)

// maxAttempts is how many times a call is tried if it times out, since a busy machine can cause a spurious timeout.
const maxAttempts = 3

// placeBatch sends a batch to the plugin and checks that every chosen partition exists.
func (t *verifier) placeBatch(ctx context.Context, b *placement.Batch) ([]placement.Placement, error) {
	return t.callWithRetry(b, func() ([]placement.Placement, error) { return placementsOf(t.plugin.Send(ctx, t.newRequest(b))) })
}

// newRequest builds the request that a database would send for a batch.
func (t *verifier) newRequest(b *placement.Batch) host.PlaceRequest {
	q := host.PlaceRequest{Options: t.cfg.TableOptions, Batch: b}
	if slices.Equal(b.Table.Columns, t.cfg.Table.Columns) {
		q.Columns = t.reads
	}
	return q
}

func placementsOf(answer host.PlaceResponse, err error) ([]placement.Placement, error) {
	return answer.Placements, err
}

func (t *verifier) callWithRetry(b *placement.Batch, call func() ([]placement.Placement, error)) ([]placement.Placement, error) {
	answers, err := call()
	for range maxAttempts - 1 {
		if errors.Is(err, host.ErrTimeout) {
			answers, err = call()
		}
	}
	if err != nil {
		return nil, err
	}
	return answers, checkPartitionsExist(b, answers)
}

// checkPartitionsExist returns an error if a placement names a partition that is not in the batch.
func checkPartitionsExist(b *placement.Batch, placed []placement.Placement) error {
	for i, p := range placed {
		if !slices.ContainsFunc(b.Partitions, func(known placement.Partition) bool { return known.ID == p.Partition }) {
			return fmt.Errorf("placed object %d in partition %d, which does not exist", i, p.Partition)
		}
	}
	return nil
}

func (t *verifier) checkPlace(ctx context.Context, objects int) (string, error) {
	placed, err := t.placeBatch(ctx, sampleBatch(t.cfg.Table, objects))
	if err != nil {
		return "", err
	}
	if objects == 1 {
		if placed[0].Reason == "" {
			return fmt.Sprintf("in partition %d, without a reason for SHOW PLACEMENT HISTORY", placed[0].Partition), nil
		}
		return fmt.Sprintf("in partition %d: %s", placed[0].Partition, placed[0].Reason), nil
	}
	count := make(map[uint32]int)
	for _, p := range placed {
		count[p.Partition]++
	}
	var parts []string
	for _, id := range []uint32{1, 2, 3, 4} {
		parts = append(parts, fmt.Sprintf("%d: %d", id, count[id]))
	}
	return "by partition " + strings.Join(parts, ", "), nil
}

// deadlineCalls is the number of calls that checkDeadline times. Up to maxLateCalls of them may time out, to allow
// for a busy machine.
const (
	deadlineCalls = 200
	maxLateCalls  = 2
)

func (t *verifier) checkDeadline(ctx context.Context) (string, error) {
	times := make([]time.Duration, 0, deadlineCalls)
	missed := 0
	for range deadlineCalls {
		began := time.Now()
		_, err := t.plugin.Send(ctx, t.newRequest(sampleBatch(t.cfg.Table, 10)))
		switch {
		case errors.Is(err, host.ErrTimeout):
			if missed++; missed > maxLateCalls {
				return "", fmt.Errorf("in %d of %d calls, %w", missed, len(times)+1, err)
			}
		case err != nil:
			return "", err
		}
		times = append(times, time.Since(began))
	}
	slices.Sort(times)
	return fmt.Sprintf("p50 %s, p99 %s, deadline %s", times[len(times)/2].Round(10*time.Microsecond),
		times[len(times)*99/100].Round(10*time.Microsecond), t.cfg.Deadline), nil
}

func (t *verifier) checkConcurrentCalls(ctx context.Context) (string, error) {
	const callers = 8
	errs := make(chan error, callers)
	for range callers {
		go func() {
			var err error
			for range 25 {
				if _, err = t.placeBatch(ctx, sampleBatch(t.cfg.Table, 5)); err != nil {
					break
				}
			}
			errs <- err
		}()
	}
	var err error
	for range callers {
		err = errors.Join(err, <-errs)
	}
	return fmt.Sprintf("%d concurrent callers", callers), err
}

// checkSurvives sends an unusual batch. The policy may return an error, but it must not crash, hang or return an
// invalid response.
func (t *verifier) checkSurvives(ctx context.Context, b *placement.Batch) (string, error) {
	pid := t.plugin.Status().PID
	_, err := t.placeBatch(ctx, b)
	s := t.plugin.Status()
	switch {
	case errors.Is(err, host.ErrTimeout): // the host may already have killed the process
		return "", err
	case errors.Is(err, host.ErrUnavailable), s.PID != pid:
		return "", errCrashed
	case err == nil:
		return "", nil
	case errors.Is(err, host.ErrRejected):
		return firstLine(err), nil
	}
	return "", err
}

func firstLine(err error) string {
	line, _, _ := strings.Cut(err.Error(), "\n")
	if len(line) > 120 {
		line = line[:120] + "..."
	}
	return line
}

func (t *verifier) checkAlteredTable(ctx context.Context) (string, error) {
	table := t.cfg.Table
	table.Columns = append(slices.Clone(table.Columns), placement.Column{Name: "added_later", Type: "integer"})
	_, err := t.placeBatch(ctx, sampleBatch(table, 3))
	return "", err
}

// checkClosedPartitions sends a batch in which half of the partitions are closed, and reports how many objects the
// policy places in them.
func (t *verifier) checkClosedPartitions(ctx context.Context) (string, error) {
	b := sampleBatch(t.cfg.Table, 100)
	for i := range b.Partitions {
		b.Partitions[i].Closed = i%2 == 0
	}
	placed, err := t.placeBatch(ctx, b)
	if err != nil {
		return "", err
	}
	inClosed := 0
	for _, p := range placed {
		if p.Partition%2 == 1 { // IDs start at 1, so the odd ones are closed
			inClosed++
		}
	}
	if inClosed > 0 {
		return fmt.Sprintf("chose a closed partition for %d of 100 objects; the fallback would place those", inClosed), nil
	}
	return "avoids them", nil
}

// checkUnknownOption checks that the policy rejects a table option that it does not know.
func (t *verifier) checkUnknownOption(ctx context.Context) (string, error) {
	options := make(map[string]string)
	maps.Copy(options, t.cfg.TableOptions)
	options["verify.no_such_option"] = "1"
	_, err := t.plugin.Configure(ctx, options, t.cfg.Table)
	var wrong *placement.OptionError
	switch {
	case err == nil:
		return "", errors.New("accepted the option verify.no_such_option")
	case !errors.As(err, &wrong):
		return "", err
	}
	return wrong.Allowed, nil
}

// checkDeterministic sends the same batch several times, and once to a second process, and compares the placements.
func (t *verifier) checkDeterministic(ctx context.Context) (string, error) {
	if !t.plugin.Status().Deterministic {
		return "not declared", nil
	}
	first, err := t.placeBatch(ctx, sampleBatch(t.cfg.Table, 100))
	if err != nil {
		return "", err
	}
	for range 5 {
		again, err := t.placeBatch(ctx, sampleBatch(t.cfg.Table, 100))
		if err != nil {
			return "", err
		}
		if !slices.Equal(first, again) {
			return "", errors.New("the same batch got different placements")
		}
	}
	other, err := t.host.Open(ctx, t.spec)
	if err != nil {
		return "", err
	}
	defer other.Close()
	b := sampleBatch(t.cfg.Table, 100)
	copied, err := t.callWithRetry(b, func() ([]placement.Placement, error) { return placementsOf(other.Send(ctx, t.newRequest(b))) })
	if err == nil && !slices.Equal(first, copied) {
		err = errors.New("two processes returned different placements for the same batch")
	}
	return "same placements six times, and from a second process", err
}

// checkReadColumns checks that the placements are the same whether the policy gets all columns or only those that
// it declared.
func (t *verifier) checkReadColumns(ctx context.Context) (string, error) {
	switch {
	case t.reads == nil:
		return "receives all columns", nil
	case !t.plugin.Status().Deterministic:
		return "skipped: not deterministic", nil
	}
	named, err := t.placeBatch(ctx, sampleBatch(t.cfg.Table, 100))
	if err != nil {
		return "", err
	}
	q := t.newRequest(sampleBatch(t.cfg.Table, 100))
	q.Columns = nil
	all, err := t.callWithRetry(q.Batch, func() ([]placement.Placement, error) { return placementsOf(t.plugin.Send(ctx, q)) })
	if err == nil && !slices.Equal(named, all) {
		err = errors.New("placements differ if all columns are sent")
	}
	return "same placements if all columns are sent", err
}

// checkObjectwise checks that objects get the same placements in one batch as they do individually.
func (t *verifier) checkObjectwise(ctx context.Context) (string, error) {
	switch {
	case !t.objectwise:
		return "not declared", nil
	case t.reads == nil:
		return "", errors.New("declares Objectwise but not the columns that it reads")
	}
	const objects = 20
	all, err := t.placeBatch(ctx, sampleBatch(t.cfg.Table, objects))
	if err != nil {
		return "", err
	}
	for i := range objects {
		b := sampleBatch(t.cfg.Table, objects)
		b.Objects = b.Objects[i : i+1]
		one, err := t.placeBatch(ctx, b)
		if err != nil {
			return "", err
		}
		if one[0] != all[i] {
			return "", fmt.Errorf("object %d goes to partition %d (%s) in a batch, but to %d (%s) alone", i, all[i].Partition, all[i].Reason, one[0].Partition, one[0].Reason)
		}
	}
	return fmt.Sprintf("same placements for %d objects in a batch and individually", objects), nil
}

// checkStable places objects and then submits them again as existing objects. A deterministic policy must leave all
// of them in place.
func (t *verifier) checkStable(ctx context.Context) (string, error) {
	placed, err := t.placeBatch(ctx, sampleBatch(t.cfg.Table, 100))
	if err != nil {
		return "", err
	}
	again, err := t.placeBatch(ctx, existingBatch(t.cfg.Table, placed))
	if err != nil {
		return "", err
	}
	moved := differences(placed, again)
	switch {
	case moved == 0:
		return "100 of 100 objects stay", nil
	case t.plugin.Status().Deterministic:
		return "", fmt.Errorf("%d of 100 objects would move again immediately", moved)
	}
	return fmt.Sprintf("%d of 100 objects would move again immediately", moved), nil
}

// checkReplace calls Replace for objects that are all in one partition, applies the moves, and checks that a second
// call moves nothing.
func (t *verifier) checkReplace(ctx context.Context) (string, error) {
	if len(t.relocateColumns) == 0 {
		return "not implemented", nil
	}
	now := make([]placement.Placement, 100)
	for i := range now {
		now[i].Partition = 1
	}
	var moved [2]int
	for round := range moved {
		b := existingBatch(t.cfg.Table, now)
		q := t.newRequest(b)
		q.Relocate = true
		answers, err := placementsOf(t.plugin.Send(ctx, q))
		if err != nil {
			return "", err
		}
		for i := range answers {
			if answers[i].Partition == 0 {
				answers[i].Partition = now[i].Partition
			}
		}
		if err := checkPartitionsExist(b, answers); err != nil {
			return "", err
		}
		moved[round] = differences(now, answers)
		now = answers
	}
	if moved[1] > 0 {
		return "", fmt.Errorf("%d of 100 objects would move again right after relocation", moved[1])
	}
	return fmt.Sprintf("%d of 100 objects move and then stay", moved[0]), nil
}

// existingBatch returns a batch of sample objects that are already in the given partitions.
func existingBatch(table placement.Table, where []placement.Placement) *placement.Batch {
	b := sampleBatch(table, len(where))
	for i := range b.Objects {
		b.Objects[i].Current, b.Objects[i].Bytes = where[i].Partition, 100
	}
	return b
}

func differences(a, b []placement.Placement) int {
	n := 0
	for i := range a {
		if a[i].Partition != b[i].Partition {
			n++
		}
	}
	return n
}
