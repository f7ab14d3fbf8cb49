package main

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
)

// followingLevel identifies a table of followingTraffic. Each table follows the one of the previous level.
type followingLevel int

const (
	teamLevel followingLevel = iota
	boardLevel
	cardLevel
	remarkLevel
)

// String returns the name of the table.
func (l followingLevel) String() string { return [...]string{"team", "board", "card", "remark"}[l] }

// followingRow identifies a row of followingTraffic.
type followingRow struct {
	level followingLevel
	id    int64
}

func (r followingRow) String() string { return fmt.Sprintf("%s %d", r.level, r.id) }

// storedFollowingRow is a row as a scan has found it.
type storedFollowingRow struct {
	followingRow
	parent, partition int64
}

// checkFamilies checks the rows of one snapshot. Each row must occur once, in the partition of its parent, and no
// board may be missing.
func checkFamilies(rows []storedFollowingRow) error {
	partitions := make(map[followingRow]int64)
	for _, r := range rows {
		if _, twice := partitions[r.followingRow]; twice {
			return wrongResultError(fmt.Sprintf("%s was found twice", r.followingRow))
		}
		partitions[r.followingRow] = r.partition
	}
	for _, r := range rows {
		if r.level == teamLevel || r.parent == noParent {
			continue
		}
		parent := followingRow{r.level - 1, r.parent}
		if p, exists := partitions[parent]; !exists {
			return wrongResultError(fmt.Sprintf("%s is an orphan of %s", r.followingRow, parent))
		} else if p != r.partition {
			return wrongResultError(fmt.Sprintf("%s is in partition %d, but its parent, %s, is in partition %d", r.followingRow, r.partition, parent, p))
		}
	}
	for id := range int64(followingBoards) {
		if _, exists := partitions[followingRow{boardLevel, id}]; !exists {
			return wrongResultError(fmt.Sprintf("board %d is missing", id))
		}
	}
	return nil
}

// cardLedger records the inserts and deletes of cards and remarks, and checks reads against them. A remark is deleted
// only together with its card. Times are on the history's clock. A cardLedger is safe for concurrent use.
type cardLedger struct {
	mu sync.Mutex // guards the fields below
	// live maps each card that is not known to be deleted to its acknowledged rows, including the card itself, and each
	// row to the time of its acknowledgement.
	live    map[int64]map[followingRow]int64
	cardOf  map[followingRow]int64 // the card of every acknowledged row
	deletes map[int64]int          // for each card, the deletes that were sent and not rejected
	deleted map[int64]int64        // for each card, when its first delete was acknowledged
}

func newCardLedger() *cardLedger {
	return &cardLedger{
		live: make(map[int64]map[followingRow]int64), cardOf: make(map[followingRow]int64),
		deletes: make(map[int64]int), deleted: make(map[int64]int64),
	}
}

// pickCard returns a random card that is not known to be deleted, and the number of such cards.
func (l *cardLedger) pickCard(rnd *rand.Rand) (card int64, cards int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.live) == 0 {
		return 0, 0
	}
	return slices.Sorted(maps.Keys(l.live))[rnd.IntN(len(l.live))], len(l.live)
}

// inserted records the acknowledged insert of a card or of one of its remarks. It fails if the id was generated before.
func (l *cardLedger) inserted(row followingRow, card, at int64) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if _, twice := l.cardOf[row]; twice {
		return wrongResultError(fmt.Sprintf("%s was inserted twice", row))
	}
	l.cardOf[row] = card
	if _, gone := l.deleted[card]; gone {
		return nil
	}
	if l.live[card] == nil {
		l.live[card] = make(map[followingRow]int64)
	}
	l.live[card][row] = at
	return nil
}

// beginDelete must be called before a statement that may delete the cards is sent.
func (l *cardLedger) beginDelete(cards ...int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, card := range cards {
		l.deletes[card]++
	}
}

// endDelete records the outcome of the operation that called beginDelete.
func (l *cardLedger) endDelete(r *result, cards ...int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, card := range cards {
		switch _, gone := l.deleted[card]; {
		case r.outcome == rejected:
			l.deletes[card]--
		case r.outcome == done && !gone:
			l.deleted[card] = r.returned
			delete(l.live, card)
		}
	}
}

// survives reports whether a card whose insert was acknowledged has certainly existed ever since.
func (l *cardLedger) survives(card int64) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.live[card] != nil && l.deletes[card] == 0
}

// checkRead checks the rows found by a read that began at the given time and has just ended. The read must have found
// all rows of the cards that covers accepts.
func (l *cardLedger) checkRead(began int64, found map[followingRow]bool, covers func(card int64) bool) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	for card, rows := range l.live {
		for row, acknowledged := range rows {
			if covers(card) && l.deletes[card] == 0 && acknowledged < began && !found[row] {
				return wrongResultError(fmt.Sprintf("%s was acknowledged and is missing", row))
			}
		}
	}
	for row := range found {
		if card, known := l.cardOf[row]; known {
			if at, gone := l.deleted[card]; gone && at < began {
				return wrongResultError(fmt.Sprintf("%s was found after card %d was deleted", row, card))
			}
		}
	}
	return nil
}
