package demo

import (
	"context"
	_ "embed"
	"math/rand/v2"

	"github.com/jackc/pgx/v5"
)

//go:embed helpdesk.sql
var helpdeskSchema string

const (
	companies         = 24
	agentsPerCompany  = 4
	ticketsPerCompany = 4
	priorities        = 3
	// maxReplies is the number of replies that a ticket keeps. It bounds the data of a demo that runs for days.
	maxReplies = 50
)

// loadHelpdesk creates the help desk's schema and sample data. Each company has consecutive agent and ticket IDs.
func loadHelpdesk(ctx context.Context, conn *pgx.Conn) error {
	if _, err := conn.Exec(ctx, helpdeskSchema); err != nil {
		return err
	}
	var batch pgx.Batch
	batch.Queue(`INSERT INTO helpdesk.priority VALUES (1, 'low'), (2, 'normal'), (3, 'urgent')`)
	batch.Queue(`INSERT INTO helpdesk.company (name) SELECT 'Company ' || i FROM generate_series(1, $1::int) i`, companies)
	batch.Queue(`INSERT INTO helpdesk.agent (company_id, name)
		SELECT 1 + i / $2::int, 'Agent ' || i + 1 FROM generate_series(0, $1::int * $2::int - 1) i`, companies, agentsPerCompany)
	batch.Queue(`INSERT INTO helpdesk.ticket (company_id, priority_id, subject)
		SELECT 1 + i / $2::int, 2, 'Question ' || i + 1 FROM generate_series(0, $1::int * $2::int - 1) i`, companies, ticketsPerCompany)
	return conn.SendBatch(ctx, &batch).Close()
}

// sendHelpdeskRequest runs a random request of one company. Like an ORM, it names rows only by their IDs.
func sendHelpdeskRequest(ctx context.Context, conn *pgx.Conn) (err error) {
	company := rand.IntN(companies)
	ticket, agent := 1+company*ticketsPerCompany+rand.IntN(ticketsPerCompany), 1+company*agentsPerCompany+rand.IntN(agentsPerCompany)
	switch percent := rand.IntN(100); {
	case percent < 25:
		_, err = conn.Exec(ctx, "SELECT id, subject FROM helpdesk.ticket WHERE company_id = $1 ORDER BY id", 1+company)
	case percent < 55:
		_, err = conn.Exec(ctx, "SELECT agent_id, body FROM helpdesk.reply WHERE ticket_id = $1 ORDER BY number", ticket)
	default:
		err = addReply(ctx, conn, ticket, agent)
	}
	return err
}

// addReply answers a ticket and sets its priority. It deletes the oldest reply if the ticket has too many.
func addReply(ctx context.Context, conn *pgx.Conn, ticket, agent int) error {
	return pgx.BeginFunc(ctx, conn, func(tx pgx.Tx) error {
		var number int
		err := tx.QueryRow(ctx, "UPDATE helpdesk.ticket SET replies = replies + 1, priority_id = $2 WHERE id = $1 RETURNING replies",
			ticket, 1+rand.IntN(priorities)).Scan(&number)
		if err != nil {
			return err
		}
		_, err = tx.Exec(ctx, "INSERT INTO helpdesk.reply (ticket_id, agent_id, number, body) VALUES ($1, $2, $3, 'We are looking into it.')", ticket, agent, number)
		if err == nil && number > maxReplies {
			_, err = tx.Exec(ctx, "DELETE FROM helpdesk.reply WHERE ticket_id = $1 AND number = $2", ticket, number-maxReplies)
		}
		return err
	})
}
