package dml

import (
	"context"
	"slices"
	"strings"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/sql/session"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/semantics/bind"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// ExplainColumns returns the result columns of an EXPLAIN statement.
func ExplainColumns(s *ast.Explain) []session.Column {
	x, t := &plan.Explain{Analyze: s.Analyze}, datum.Text
	if explainOptions(x, s.Options) == nil && x.Format == plan.JSONFormat {
		t = datum.JSON
	}
	return []session.Column{{Name: "QUERY PLAN", Type: t}}
}

// explainOptions applies the options of EXPLAIN (...) other than ANALYZE and VERBOSE to x.
func explainOptions(x *plan.Explain, list []ast.Option) error {
	for i := range list {
		o := &list[i]
		text := "true"
		if l, ok := o.Value.(*ast.Literal); ok {
			text = strings.ToLower(l.Text)
		}
		off := text == "false" || text == "off" || text == "0"
		switch o.Name {
		case "costs":
			x.NoCosts = off
		case "timing":
			if x.NoTiming = off; !x.Analyze && !off {
				return pgerror.New(pgerror.InvalidParameterValue, "EXPLAIN option TIMING requires ANALYZE")
			}
		case "wal":
			if !x.Analyze && !off {
				return pgerror.New(pgerror.InvalidParameterValue, "EXPLAIN option WAL requires ANALYZE")
			}
		case "summary":
			x.NoSummary = off
		case "buffers", "settings": // accepted, but there is nothing to show
		case "format":
			switch text {
			case "text":
			case "json":
				x.Format = plan.JSONFormat
			case "yaml":
				x.Format = plan.YAMLFormat
			case "xml":
				x.Format = plan.XMLFormat
			default:
				return pgerror.New(pgerror.InvalidParameterValue, "unrecognized value for EXPLAIN option \"format\": \"%s\"", text).At(o.Position())
			}
		default:
			return pgerror.New(pgerror.SyntaxError, "unrecognized EXPLAIN option %q", o.Name).At(o.Position())
		}
	}
	return nil
}

func (b *Binder) explain(ctx context.Context, s *ast.Explain) (*plan.Plan, error) {
	if !ast.ClassOf(s.Statement).BindsEarly {
		return nil, pgerror.New(pgerror.FeatureNotSupported, "EXPLAIN of this statement is not supported").At(s.Statement.Position())
	}
	return b.Explain(s, func() (*plan.Plan, error) { return b.Statement(ctx, s.Statement) })
}

// Explain binds EXPLAIN. It calls bindInner to bind the explained statement.
func (b *Binder) Explain(s *ast.Explain, bindInner func() (*plan.Plan, error)) (*plan.Plan, error) {
	root := &plan.Explain{Analyze: s.Analyze, Verbose: s.Verbose}
	if err := explainOptions(root, s.Options); err != nil {
		return nil, err
	}
	b.Builder.Planner.Estimates = make(map[plan.Stage]float64)
	inner, err := bindInner()
	if err != nil {
		return nil, err
	}
	inner.Tables = b.Names.Tables
	root.Plan = inner
	root.PassesHiddenRows = b.Security.FiltersOnCoordinator || slices.ContainsFunc(inner.Tables, bind.IsBarrier)
	return &plan.Plan{
		Tag:       "EXPLAIN",
		Columns:   ExplainColumns(s),
		ReadOnly:  !s.Analyze || inner.ReadOnly,
		Cacheable: inner.Cacheable,
		Root:      root,
	}, nil
}
