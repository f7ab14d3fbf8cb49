package main

import (
	"fmt"
	"strings"
	"testing"
)

func TestFollowingViolation(t *testing.T) {
	p := &plan{Following: placementGroupRows}
	task, comment, taskEntry, commentEntry := p.followingKey(0, 0), p.followingKey(0, 1), p.followingEntryKey(0), p.followingEntryKey(1)
	for _, c := range []struct {
		values map[int]int64
		want   string
	}{
		{map[int]int64{task: 2, taskEntry: 2, comment: 4, commentEntry: 4}, "<nil>"},
		{map[int]int64{task: 2, taskEntry: 2, p.followingKey(1, 0): 3}, "two tenants"},
		{map[int]int64{comment: 4, commentEntry: 4}, "without its parent"},
		{map[int]int64{p.followingKey(1, 0): 3, taskEntry: 3, comment: 4, commentEntry: 4}, "without its parent"},
		{map[int]int64{p.followingKey(1, 0): 3, taskEntry: 2}, "lacks its index entry"},
		{map[int]int64{taskEntry: 2}, "has no row"},
	} {
		lists := make([][]int64, p.Following+numFollowingKeys)
		for key, v := range c.values {
			lists[key] = []int64{v}
		}
		if got := fmt.Sprint(p.followingViolation(lists)); !strings.Contains(got, c.want) {
			t.Errorf("%v: got %q, want %q", c.values, got, c.want)
		}
	}
}
