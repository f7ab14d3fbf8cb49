package main

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

// socialGraph is an undirected graph of people, who are numbered from 0.
type socialGraph struct {
	edges   [][]int // each has two people
	friends [][]int // for each person
}

// connect adds an edge, unless it exists or is a loop.
func (g *socialGraph) connect(a, b int) {
	for len(g.friends) <= max(a, b) {
		g.friends = append(g.friends, nil)
	}
	if a != b && !slices.Contains(g.friends[a], b) {
		g.edges, g.friends[a], g.friends[b] = append(g.edges, []int{a, b}), append(g.friends[a], b), append(g.friends[b], a)
	}
}

// readGraph reads an edge list. Each line has two numbers, separated by a comma or by white space. Lines that do not
// start with a number, such as a header, are skipped.
func readGraph(path string) (*socialGraph, error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	g, numbers := new(socialGraph), make(map[int]int)
	number := func(name int) int {
		if _, ok := numbers[name]; !ok {
			numbers[name] = len(numbers)
		}
		return numbers[name]
	}
	for line := range strings.Lines(string(text)) {
		var a, b int
		switch n, _ := fmt.Sscan(strings.ReplaceAll(line, ",", " "), &a, &b); n {
		case 1:
			return nil, fmt.Errorf("%s: line %q does not have two numbers", path, line)
		case 2:
			g.connect(number(a), number(b))
		}
	}
	if len(g.edges) == 0 {
		return nil, fmt.Errorf("%s has no edges", path)
	}
	return g, nil
}

// generateGraph returns a graph with 32 communities of 250 people. One edge in twenty joins any two people, and some
// people have many more friends than others.
func generateGraph() *socialGraph {
	const people, community = 8000, 250
	g, rnd := new(socialGraph), rand.New(rand.NewPCG(1, 2))
	for i := range 4 * people {
		a := i % people
		b := a/community*community + int(community*rnd.Float64()*rnd.Float64())
		if rnd.IntN(20) == 0 {
			b = rnd.IntN(people)
		}
		g.connect(a, b)
	}
	return g
}

// posts returns, for each person, that person and all of their friends.
func (g *socialGraph) posts() (posts [][]int) {
	for author, friends := range g.friends {
		posts = append(posts, append([]int{author}, friends...))
	}
	return posts
}

// metis returns the partition that gpmetis, with its default options, chooses for each person.
func (g *socialGraph) metis(dir string, partitions int) ([]int, error) {
	text := fmt.Appendf(nil, "%d %d\n", len(g.friends), len(g.edges))
	for _, friends := range g.friends {
		for _, f := range friends {
			text = fmt.Appendf(text, "%d ", f+1)
		}
		text = append(text, '\n')
	}
	path := filepath.Join(dir, "graph")
	if err := os.WriteFile(path, text, 0o644); err != nil {
		return nil, err
	}
	if out, err := exec.Command("gpmetis", path, strconv.Itoa(partitions)).CombinedOutput(); err != nil {
		return nil, fmt.Errorf("%w %s", err, out)
	}
	text, err := os.ReadFile(fmt.Sprint(path, ".part.", partitions))
	var where []int
	for field := range strings.FieldsSeq(string(text)) {
		p, parseErr := strconv.Atoi(field)
		where, err = append(where, p), errors.Join(err, parseErr)
	}
	return where, err
}

// locality describes how well a placement suits a list of transactions.
type locality struct {
	single float64 // percentage of transactions that use one partition
	skew   float64 // load of the busiest partition, relative to the mean
}

// localityOf evaluates the placement that where gives for each person.
func localityOf(transactions [][]int, where []int, partitions int) (l locality) {
	load, total, n := make(map[int]float64), 0.0, float64(len(transactions))
	for _, people := range transactions {
		used := make(map[int]bool)
		for _, person := range people {
			used[where[person]] = true
			load[where[person]]++
			total++
		}
		if len(used) == 1 {
			l.single += 100 / n
		}
	}
	for _, accesses := range load {
		l.skew = max(l.skew, accesses*float64(partitions)/total)
	}
	return l
}
