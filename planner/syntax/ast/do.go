package ast

// Do is a DO statement.
type Do struct {
	Pos
	Source string // the PL/pgSQL block, which package plpgsql parses
}

func (*Do) class() Class {
	return Class{Subject: DataSubject, CountsAsQuery: true, Replay: ReplayAlways}
}
