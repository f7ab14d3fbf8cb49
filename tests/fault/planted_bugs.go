package main

import "github.com/ssmr/ssmr/internal/planted"

// plantedBug is a deliberate bug that can be enabled in a binary built with the tag planted, together with the
// workloads and failures that expose it.
type plantedBug struct {
	bug        planted.Bug
	traffic    string
	failure    string
	background string
}

// plantedBugs lists all planted bugs.
var plantedBugs = []plantedBug{
	{planted.StaleRead, "register,counter,longfork", "netsplit,pause", ""},
	{planted.LostRelease, "bank", "none", ""},
	{planted.DoubleMove, "register,counter", "none", "moves"},
	{planted.LeftEntry, "orders", "none", "moves"},
	{planted.MissingPrepare, "bank,append", "none", ""},
	{planted.NoDedup, "register,counter", "kill,pause,netsplit", ""},
}
