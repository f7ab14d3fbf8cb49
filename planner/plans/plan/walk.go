package plan

// EachStage calls visit once for each stage that may run as a part of the given ones, which may be nil. Unlike Inputs, it also
// covers alternative plans, and the scans that a stage runs itself. A stage follows its inputs. The queries of SharedScan stages and
// of expressions are not included.
func EachStage(roots []Stage, visit func(Stage)) {
	w := stageWalker{visit: visit, seen: map[Stage]bool{}}
	for _, s := range roots {
		w.walk(s)
	}
}

type stageWalker struct {
	visit func(Stage)
	seen  map[Stage]bool
}

func (w *stageWalker) walk(stage Stage) {
	if stage == nil || w.seen[stage] {
		return
	}
	w.seen[stage] = true
	first, second := inputs(stage)
	w.walk(first)
	w.walk(second)
	switch s := stage.(type) {
	case *Scan:
		if s.Batch != nil {
			w.walk(s.Batch.Scan)
		}
	case *Colocated:
		w.walk(s.Separate)
	case *Join:
		w.walkFallback(s.Fallback)
	case *Apply:
		w.walkFallback(s.Fallback)
	case *LockRows:
		for _, t := range s.Tables {
			w.walk(t.Scan)
		}
	}
	w.visit(stage)
}

func (w *stageWalker) walkFallback(f *FullScanFallback) {
	if f != nil {
		w.walk(f.Stage)
	}
}
