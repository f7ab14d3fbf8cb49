package main

import "testing"

// violationsOf converts the error of a checker for finds.
func violationsOf(err error) []violation {
	if err == nil {
		return nil
	}
	return []violation{{what: violationOf(err, false)}}
}

func TestFollowingCheckerRejectsInvalidSnapshots(t *testing.T) {
	row := func(level followingLevel, id, parent, partition int64) storedFollowingRow {
		return storedFollowingRow{followingRow{level, id}, parent, partition}
	}
	check := func(rows ...storedFollowingRow) []violation {
		for id := range int64(followingBoards) {
			rows = append(rows, row(boardLevel, id, 0, 1))
		}
		return violationsOf(checkFamilies(append(rows, row(teamLevel, 0, 0, 1))))
	}
	finds(t, "right", check(row(cardLevel, 7, 0, 1), row(remarkLevel, 7, 7, 1)), "")
	finds(t, "duplicate", check(row(cardLevel, 7, 0, 1), row(cardLevel, 7, 1, 1)), "card 7 was found twice")
	finds(t, "orphan", check(row(remarkLevel, 7, 7, 1)), "remark 7 is an orphan")
	finds(t, "left behind", check(row(cardLevel, 7, 0, 1), row(remarkLevel, 7, 7, 2)), "remark 7 is in partition 2")
	finds(t, "no boards", violationsOf(checkFamilies(nil)), "board 0 is missing")
}

func TestCardLedgerRejectsInvalidHistories(t *testing.T) {
	card, remark := followingRow{cardLevel, 1}, followingRow{remarkLevel, 1}
	for _, c := range []struct {
		name    string
		deletes []result
		began   int64
		found   map[followingRow]bool
		want    string
	}{
		{"right", nil, 5, map[followingRow]bool{card: true, remark: true}, ""},
		{"concurrent insert", nil, 3, map[followingRow]bool{card: true}, ""},
		{"lost", nil, 5, map[followingRow]bool{card: true}, "remark 1 was acknowledged and is missing"},
		{"rejected delete", []result{no(0, 5, 6)}, 7, nil, "is missing"},
		{"unknown delete", []result{lost(0, 5)}, 7, nil, ""},
		{"concurrent delete", []result{at(0, 5, 8)}, 7, map[followingRow]bool{card: true, remark: true}, ""},
		{"no cascade", []result{at(0, 5, 6)}, 7, map[followingRow]bool{remark: true}, "remark 1 was found after"},
	} {
		l := newCardLedger()
		finds(t, c.name, violationsOf(l.inserted(card, 1, 2)), "")
		finds(t, c.name, violationsOf(l.inserted(remark, 1, 4)), "")
		finds(t, c.name, violationsOf(l.inserted(remark, 1, 4)), "inserted twice")
		for _, r := range c.deletes {
			l.beginDelete(1)
			l.endDelete(&r, 1)
		}
		finds(t, c.name, violationsOf(l.checkRead(c.began, c.found, func(int64) bool { return true })), c.want)
	}
}
