package main

import (
	"fmt"
	"strings"
	"testing"
)

func TestFollowerViolation(t *testing.T) {
	p := &plan{Followers: placementGroupRows}
	task, comment, taskEntry, commentEntry := p.followerKey(0, 0), p.followerKey(0, 1), p.followerEntryKey(0), p.followerEntryKey(1)
	for _, c := range []struct {
		values map[int]int64
		want   string
	}{
		{map[int]int64{task: 2, taskEntry: 2, comment: 4, commentEntry: 4}, "<nil>"},
		{map[int]int64{task: 2, taskEntry: 2, p.followerKey(1, 0): 3}, "two tenants"},
		{map[int]int64{comment: 4, commentEntry: 4}, "without its parent"},
		{map[int]int64{p.followerKey(1, 0): 3, taskEntry: 3, comment: 4, commentEntry: 4}, "without its parent"},
		{map[int]int64{p.followerKey(1, 0): 3, taskEntry: 2}, "lacks its index entry"},
		{map[int]int64{taskEntry: 2}, "has no row"},
	} {
		lists := make([][]int64, p.Followers+numFollowerKeys)
		for key, v := range c.values {
			lists[key] = []int64{v}
		}
		if got := fmt.Sprint(p.followerViolation(lists)); !strings.Contains(got, c.want) {
			t.Errorf("%v: got %q, want %q", c.values, got, c.want)
		}
	}
}
