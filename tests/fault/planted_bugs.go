package main

import "github.com/ssmr/ssmr/internal/testhooks/planted"

// plantedBug is a deliberate bug that can be enabled in a binary built with the tag planted, together with the
// workloads and failures that expose it.
type plantedBug struct {
	bug     planted.Bug
	traffic string
	failure string
	flags   []string // other flags that the run needs
}

// plantedBugs lists all planted bugs.
var plantedBugs = []plantedBug{
	{planted.StaleRead, "register,counter,longfork", "netsplit,pause", nil},
	{planted.LostRelease, "bank", "none", nil},
	{planted.DoubleMove, "register,counter", "none", []string{"-moves"}},
	{planted.DoubleMove, "friends", "none", nil}, // only the policy starts moves
	{planted.LeftEntry, "orders", "none", []string{"-moves"}},
	{planted.LeftChild, "followers", "none", nil},
	{planted.SilentCascade, "triggers", "none", nil},
	{planted.MissingPrepare, "bank,append", "none", nil},
	{planted.UnlockedCopy, "reference", "none", nil},
	{planted.StolenClaim, "handles", "none", []string{"-raft-groups", "4"}},
	{planted.NoDedup, "register,counter", "kill,pause,netsplit", nil},
	{planted.PhantomReplica, "register,bank", "none", []string{"-nodes", "1", "-raft-groups", "1", "-scale", "nodes=3"}},
	{planted.LostRewrite, "counter,bank", "none", []string{"-scale", "partitions=12"}},
	{planted.StaleLayout, "set,bank", "none", []string{"-scale", "partitions=12"}},
}
