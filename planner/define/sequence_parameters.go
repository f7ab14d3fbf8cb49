package define

import (
	"fmt"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/pgerror"
	"github.com/ssmr/ssmr/planner/ast"
	"github.com/ssmr/ssmr/planner/plan"
)

// setSequenceParameters applies ALTER SEQUENCE ... SET (...) or RESET (...) to d, which must be the statement's own
// copy. It returns a notice if local_to_group is set but has no effect yet.
func (b *binder) setSequenceParameters(d *catalog.Definition, x *ast.SetOptions) (*plan.Notice, error) {
	s := *d.Sequence
	err := eachOption(x.Options, func(o *optionItem) (err error) {
		if o.Name != catalog.LocalToGroupOption {
			return o.errUnknown().WithHint("The only parameter of a sequence is %s.", catalog.LocalToGroupOption)
		}
		if s.LocalToGroup = false; !x.Reset {
			s.LocalToGroup, err = o.bool()
		}
		return err
	})
	if d.Sequence = &s; err != nil || !s.LocalToGroup {
		return nil, err
	}
	snap := b.Config.Catalog
	if err := snap.Cluster.Require(8, catalog.LocalToGroupOption); err != nil {
		return nil, err
	}
	detail := "The option applies to a sequence that generates the primary key of a table with placement groups, if that key does not include the placement group's columns."
	for _, t := range snap.TablesUsing(d.OID) {
		for _, c := range slices.DeleteFunc(t.SerialKeyColumns(), func(c int) bool { return t.Columns[c].Sequence != d.OID }) {
			if s.MaySkip(s.Start, &t.Columns[c]) {
				return nil, nil
			}
			detail = fmt.Sprintf("The option skips values, so the sequence must not cycle and must have more than %d values that fit the column.", catalog.SmallSequenceValues)
		}
	}
	return &plan.Notice{
		Code: pgerror.SuccessfulCompletion, Detail: detail,
		Message: fmt.Sprintf("%s has no effect on sequence %q at present", catalog.LocalToGroupOption, d.Name),
	}, nil
}
