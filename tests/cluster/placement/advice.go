package placement

import (
	"context"
	"fmt"
	"strings"

	"github.com/jackc/pgx/v5"
)

// Advice is the result of SHOW PLACEMENT ADVICE.
type Advice struct {
	Statements []string
	// Current and Predicted are percentages of single-partition transactions. They are 0 if there are too few samples.
	Current, Predicted float64
	// PredictedReads and PredictedWrites are like Predicted, for each kind of transaction.
	PredictedReads, PredictedWrites float64
	// Text has a line for each row.
	Text string
}

// ShowAdvice runs SHOW PLACEMENT ADVICE with the given clauses.
func ShowAdvice(ctx context.Context, conn *pgx.Conn, clauses ...string) (Advice, error) {
	rows, err := conn.Query(ctx, "SHOW PLACEMENT ADVICE "+strings.Join(clauses, " "))
	if err != nil {
		return Advice{}, err
	}
	list, err := pgx.CollectRows(rows, pgx.RowToMap)
	var advice Advice
	var text strings.Builder
	for _, row := range list {
		if statement, ok := row["statement"].(string); ok {
			advice.Statements = append(advice.Statements, statement)
		}
		if predicted, ok := row["predicted_share"].(float64); ok {
			switch row["kind"] {
			case "summary":
				advice.Current, advice.Predicted = 100*row["current_share"].(float64), 100*predicted
			case "reads":
				advice.PredictedReads = 100 * predicted
			case "writes":
				advice.PredictedWrites = 100 * predicted
			}
		}
		for _, column := range []string{
			"kind", "statement", "detail", "current_round_trips", "predicted_round_trips", "skew", "rewrite_bytes", "crossing_share",
		} {
			if row[column] != nil {
				fmt.Fprint(&text, row[column], " ")
			}
		}
		text.WriteByte('\n')
	}
	advice.Text = text.String()
	return advice, err
}

// Apply executes the statements of the advice.
func (a Advice) Apply(ctx context.Context, conn *pgx.Conn) error { return Run(ctx, conn, a.Statements) }
