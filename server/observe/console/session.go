package console

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"math"
	"strings"
	"time"

	"github.com/ssmr/ssmr/internal/security/auth"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/sql/session"
)

const (
	// queryTimeout limits one query, so that a query that needs an unavailable leader does not delay the others.
	queryTimeout = 3 * time.Second
	// adviceTimeout replaces queryTimeout for placement advice, which has a request to itself.
	adviceTimeout = 10 * time.Second
	// A section is cut off at maxSectionRows or maxSectionBytes, and a text at maxTextBytes.
	maxSectionRows  = 1024
	maxSectionBytes = 512 << 10
	maxTextBytes    = 2 << 10
)

// section is one part of a response: either rows, or the error that prevented reading them.
type section struct {
	Rows      []json.RawMessage `json:"rows"` // objects with one member per column
	Truncated bool              `json:"truncated,omitempty"`
	Error     *pgerror.Error    `json:"error,omitempty"`
}

// sqlSession is the read-only SQL session that serves one request.
type sqlSession struct {
	console *Console
	request *request
	login   login
	session session.Session
}

func (c *Console) openSession(r *request, l login) (*sqlSession, error) {
	start := session.Startup{
		User: l.user, Database: l.database, Authenticated: l.method != auth.Trust, Remote: r.RemoteAddr,
		Client: silentClient{}, Wake: func() {}, Memory: r.memory, Untracked: true,
		// These options override the settings of the role and the database. The search path keeps other users'
		// objects out of the console's queries, and a database's owner cannot make them time out or run as another role.
		Options: map[string]string{
			"application_name": "ssmr console", "default_transaction_read_only": "on", "default_transaction_isolation": "read committed",
			"role": "none", "session_authorization": l.user, "search_path": "pg_catalog", "statement_timeout": "0", "lock_timeout": "0",
		},
	}
	if r.TLS != nil {
		start.TLS, start.Cipher = strings.Replace(tls.VersionName(r.TLS.Version), " ", "v", 1), tls.CipherSuiteName(r.TLS.CipherSuite)
	}
	s, err := c.deps.Sessions.Open(r.Context(), start)
	if err != nil {
		return nil, err
	}
	return &sqlSession{console: c, request: r, login: l, session: s}, nil
}

func (s *sqlSession) close() { s.session.Close() }

// query runs one statement in its own transaction.
func (s *sqlSession) query(sql string) section { return s.queryWithin(queryTimeout, sql) }

// queryWithin is like query, with another timeout.
func (s *sqlSession) queryWithin(timeout time.Duration, sql string) section {
	ctx, cancel := context.WithTimeout(s.request.Context(), timeout)
	defer cancel()
	sink := &sectionWriter{ctx: ctx, request: s.request, section: section{Rows: []json.RawMessage{}}}
	statements, err := s.session.Split(ctx, sql)
	if err == nil {
		_, err = s.session.Query(ctx, statements[0], 0, 1, sink)
	}
	err = errors.Join(err, s.session.Sync(ctx, err != nil))
	if err == nil || sink.section.Truncated {
		return sink.section
	}
	if ctx.Err() != nil {
		err = ctx.Err()
	}
	return section{Rows: []json.RawMessage{}, Error: s.console.clientError(err)}
}

// silentClient discards notices and parameter changes.
type silentClient struct{}

func (silentClient) Notice(session.Notice)          {}
func (silentClient) ParameterStatus(string, string) {}

// sectionWriter is a session.RowSink that fills a section.
type sectionWriter struct {
	ctx     context.Context
	request *request
	columns []session.Column
	section section
	bytes   int
}

func (w *sectionWriter) Columns(columns []session.Column) error {
	w.columns = columns
	return nil
}

func (w *sectionWriter) Row(values []datum.Datum) error {
	row := make(map[string]any, len(values))
	for i, c := range w.columns {
		row[c.Name] = jsonValue(values[i], c.Type)
	}
	encoded, err := json.Marshal(row)
	if err != nil {
		return err
	}
	if w.bytes += len(encoded); w.bytes > maxSectionBytes || len(w.section.Rows) == maxSectionRows {
		w.section.Truncated = true
		return pgerror.New(pgerror.ProgramLimitExceeded, "result is too large for the console") // stops the query
	}
	w.section.Rows = append(w.section.Rows, encoded)
	return w.request.results.Add(w.ctx, 2*int64(len(encoded))) // encoding the response makes a second copy
}

// jsonValue converts a value for encoding as JSON. A timestamp becomes milliseconds since 1970.
func jsonValue(d datum.Datum, t datum.Type) any {
	switch d.Kind() {
	case datum.KindNull:
		return nil
	case datum.KindBool:
		return d.Bool()
	case datum.KindInt:
		return d.Int()
	case datum.KindFloat:
		if f := d.Float(); !math.IsNaN(f) && !math.IsInf(f, 0) {
			return f
		}
		return nil
	case datum.KindTimestampTZ:
		return (d.Int() - datum.Micros(time.Unix(0, 0))) / 1000
	case datum.KindJSONB:
		return json.RawMessage(datum.TextOf(d, t, nil))
	case datum.KindArray:
		elements := make([]any, len(d.Array().Elems))
		for i, e := range d.Array().Elems {
			elements[i] = jsonValue(e, d.Array().Elem)
		}
		return elements
	}
	return shorten(datum.TextOf(d, t, nil))
}

// shorten cuts a text off at maxTextBytes.
func shorten(text string) string {
	if len(text) <= maxTextBytes {
		return text
	}
	return strings.ToValidUTF8(text[:maxTextBytes], "") + "…"
}
