package define

import (
	"context"
	"strings"

	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/semantics/bind"
	"github.com/ssmr/ssmr/planner/semantics/define/attached"
	"github.com/ssmr/ssmr/planner/semantics/define/core"
	"github.com/ssmr/ssmr/planner/semantics/define/drop"
	"github.com/ssmr/ssmr/planner/semantics/define/roles"
	"github.com/ssmr/ssmr/planner/semantics/define/routines"
	"github.com/ssmr/ssmr/planner/semantics/define/tables"
	"github.com/ssmr/ssmr/planner/semantics/define/types"
	"github.com/ssmr/ssmr/planner/semantics/dml"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// Statement binds a DDL statement and returns its plan. Any other statement is bound as by dml.Statement.
func Statement(ctx context.Context, stmt ast.Statement, c bind.Config) (*plan.Plan, error) {
	b := &core.Binder{Binder: dml.New(ctx, c)}
	p, err := statement(ctx, b, stmt)
	if err == nil {
		err = tables.CheckSequencesExist(b)
	}
	if err == nil {
		tables.RenewReferencedSubtables(b, p)
	}
	return b.Finish(p, err)
}

func statement(ctx context.Context, b *core.Binder, stmt ast.Statement) (*plan.Plan, error) {
	switch s := stmt.(type) {
	case *ast.CreateTable:
		return tables.Create(ctx, b, s)
	case *ast.CreateView:
		return attached.CreateView(ctx, b, s)
	case *ast.CreateTableAs:
		return attached.CreateTableAs(ctx, b, s)
	case *ast.RefreshView:
		return attached.RefreshView(b, s)
	case *ast.DropTable:
		return drop.Table(b, s)
	case *ast.Truncate:
		return drop.Truncate(b, s)
	case *ast.AlterTable:
		return tables.Alter(ctx, b, s)
	case *ast.CreateIndex:
		return tables.CreateIndex(ctx, b, s)
	case *ast.RebuildIndexes:
		return tables.RebuildIndexes(ctx, b, s)
	case *ast.DropIndex:
		return tables.DropIndex(ctx, b, s)
	case *ast.AlterIndex:
		return tables.AlterIndex(ctx, b, s)
	case *ast.CreateDatabase:
		return createDatabase(b, s)
	case *ast.AlterDatabase:
		return alterDatabase(b, s)
	case *ast.DropAbsent:
		notice := core.SkipNotice("%s does not exist", strings.ToLower(s.Kind))
		return &plan.Plan{Tag: "DROP " + s.Kind, Root: &plan.ChangeDefinitions{Notices: []plan.Notice{notice}}}, nil
	case *ast.DropDatabase:
		return dropDatabase(b, s)
	case *ast.CreateSchema:
		return createSchema(ctx, b, s)
	case *ast.DropSchema:
		return dropSchema(b, s)
	case *ast.AlterSchema:
		return alterSchema(ctx, b, s)
	case *ast.ReassignOwned:
		return roles.ReassignOwned(b, s)
	case *ast.DropOwned:
		return roles.DropOwned(b, s)
	case *ast.CreateExtension:
		return createExtension(b, s)
	case *ast.MoveExtension:
		return moveExtension(b, s)
	case *ast.UpdateExtension:
		return updateExtension(b, s)
	case *ast.DropExtension:
		return dropExtension(b, s)
	case *ast.CreateEnum:
		return types.CreateEnum(b, s)
	case *ast.CreateComposite:
		return types.CreateComposite(b, s)
	case *ast.CreateCollation:
		return types.CreateCollation(b, s)
	case *ast.AlterCollation:
		return types.AlterCollation(b, s)
	case *ast.DropCollation:
		return types.DropCollation(b, s)
	case *ast.CreateStatistics:
		return attached.CreateStatistics(b, s)
	case *ast.AlterStatistics:
		return attached.AlterStatistics(b, s)
	case *ast.DropStatistics:
		return attached.DropStatistics(b, s)
	case *ast.CreatePublication:
		return attached.CreatePublication(b, s)
	case *ast.AlterPublication:
		return attached.AlterPublication(b, s)
	case *ast.DropPublication:
		return attached.DropPublication(b, s)
	case *ast.CreateDomain:
		return types.CreateDomain(b, s)
	case *ast.AlterDomain:
		return types.AlterDomain(b, s)
	case *ast.AlterType:
		return types.Alter(b, s)
	case *ast.DropType:
		return types.Drop(b, s)
	case *ast.CreateRoutine:
		return routines.Create(b, s)
	case *ast.AlterRoutine:
		return routines.Alter(b, s)
	case *ast.DropRoutine:
		return routines.Drop(b, s)
	case *ast.CreateAggregate:
		return routines.CreateAggregate(b, s)
	case *ast.CreateOperator:
		return routines.CreateOperator(b, s)
	case *ast.AlterOperator:
		return routines.AlterOperator(b, s)
	case *ast.DropOperator:
		return routines.DropOperator(b, s)
	case *ast.Comment:
		return comment(b, s)
	case *ast.CreateSequence:
		return tables.CreateSequence(b, s)
	case *ast.DropSequence:
		return drop.Sequence(b, s)
	case *ast.AlterSequence:
		return tables.AlterSequence(b, s)
	case *ast.CreatePlacementPolicy:
		return createPolicy(b, s)
	case *ast.AlterPlacementPolicy:
		return alterPolicy(b, s)
	case *ast.Explain:
		if alter, ok := s.Statement.(*ast.AlterPlacementPolicy); ok {
			return explainAlterPolicy(b, s, alter)
		}
	case *ast.AlterPlacementGroup:
		return tables.AlterPlacementGroup(ctx, b, s)
	case *ast.LimitGroups:
		return tables.LimitGroups(b, s)
	case *ast.DropPlacementPolicy:
		return dropPolicy(b, s)
	case *ast.CreateRowSecurityPolicy:
		return attached.CreateRowPolicy(ctx, b, s)
	case *ast.AlterRowSecurityPolicy:
		return attached.AlterRowPolicy(ctx, b, s)
	case *ast.DropRowSecurityPolicy:
		return attached.DropRowPolicy(ctx, b, s)
	case *ast.CreateTrigger:
		return attached.CreateTrigger(ctx, b, s)
	case *ast.RenameTrigger:
		return attached.RenameTrigger(ctx, b, s)
	case *ast.DropTrigger:
		return attached.DropTrigger(ctx, b, s)
	case *ast.CreateRole:
		return roles.Create(b, s)
	case *ast.AlterSettings:
		return roles.AlterSettings(b, s)
	case *ast.AlterRole:
		return roles.Alter(b, s)
	case *ast.DropRole:
		return roles.Drop(b, s)
	case *ast.GrantRole:
		return roles.GrantRole(b, s)
	case *ast.Grant:
		return roles.Grant(b, s)
	case *ast.AlterDefaults:
		return roles.AlterDefaultPrivileges(b, s)
	case *ast.AlterPartition:
		return alterPartition(b, s)
	}
	return b.Statement(ctx, stmt)
}
