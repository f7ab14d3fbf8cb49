package pgwire

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/jackc/pgproto3/v2"

	"github.com/ssmr/ssmr/internal/lib/socket"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/sql/session"
)

const (
	maxStartupBytes = 10000

	codeCancel = 80877102
	codeTLS    = 80877103
	codeGSS    = 80877104

	// tlsHandshakeByte is the first byte that a direct TLS client sends.
	tlsHandshakeByte = 0x16
)

// errCloseSilently means that the connection should be closed during startup without sending or logging an error,
// for example after a cancel request.
var errCloseSilently = errors.New("connection has finished")

// serve handles a connection from startup and authentication until it closes.
func (s *Server) serve(one *pendingConn) {
	nc := one.Conn
	defer nc.Close()
	c := newConn(s, socket.Wrap(nc))
	defer c.memory.Close()
	defer c.recoverPanic()
	_ = nc.SetDeadline(time.Now().Add(s.cfg.StartupTimeout))
	start, err := c.startup(one.ctx)
	if err == nil {
		err = c.login(one.ctx, &start)
	}
	s.removePending(one)
	if err != nil {
		c.reject(&start, err)
		return
	}
	if !s.register(c) {
		e := pgerror.New(pgerror.TooManyConnections, "sorry, too many clients already")
		if s.isDraining() {
			e = pgerror.New(pgerror.CannotConnectNow, "the database system is shutting down")
		}
		c.reject(&start, e)
		return
	}
	defer s.unregister(c)
	if err := c.openSession(start); err != nil {
		c.reject(&start, err)
		return
	}
	defer c.session.Close()
	if s.cfg.Audit != nil {
		s.cfg.Audit.Info("login", c.auditAttrs(&start)...)
	}
	_ = nc.SetWriteDeadline(time.Time{})
	c.setReadTimeout(0)
	c.run()
}

// rejectWriteTimeout limits the time for sending the error to a rejected client. It replaces the startup deadline,
// which may already have passed.
const rejectWriteTimeout = time.Second

// reject sends and logs the error that ends a connection before its session is open.
func (c *conn) reject(start *session.Startup, err error) {
	if errors.Is(err, errCloseSilently) {
		return
	}
	var late net.Error
	if start.User != "" && errors.As(err, &late) && late.Timeout() {
		err = pgerror.New(pgerror.QueryCanceled, "canceling authentication due to timeout")
	}
	if e := pgerror.As(err); e != nil {
		_ = c.net.SetWriteDeadline(time.Now().Add(rejectWriteTimeout))
		c.w.sendError("FATAL", e)
		_ = c.w.flush()
		if log := c.srv.cfg.Audit; log != nil && start.User != "" {
			log.Warn("login refused", append(c.auditAttrs(start), "sqlstate", e.Code, "reason", e.Message)...)
		} else if slices.Contains([]string{pgerror.InvalidPassword, pgerror.InvalidAuthorization, pgerror.InvalidCatalogName, pgerror.QueryCanceled}, e.Code) {
			c.log.Info("login refused", "user", start.User, "database", start.Database, "reason", e.Message)
		}
	}
	c.log.Debug("connection closed during startup", "error", err)
}

// auditAttrs returns the audit log attributes that identify the connection.
func (c *conn) auditAttrs(start *session.Startup) []any {
	_, encrypted := c.net.(*tls.Conn)
	return []any{"user", start.User, "database", start.Database, "client", c.net.RemoteAddr().String(), "encrypted", encrypted, "proved", start.Authenticated}
}

// startup handles encryption and cancel requests until it receives a StartupMessage. It does not read past that
// message.
func (c *conn) startup(ctx context.Context) (session.Startup, error) {
	for range 4 { // TLS and GSS requests may both come first
		code, body, err := readStartupPacket(c.net)
		if errors.Is(err, errDirectTLS) {
			if err = c.startTLS(ctx, []byte{tlsHandshakeByte}); err == nil {
				continue
			}
		}
		if err != nil {
			return session.Startup{}, err
		}
		switch code {
		case codeTLS, codeGSS:
			// The response is a single byte. After an 'N', the client decides whether to continue unencrypted.
			offered := code == codeTLS && c.offersTLS()
			answer := []byte{'N'}
			if offered {
				answer[0] = 'S'
			}
			if _, err := c.net.Write(answer); err != nil {
				return session.Startup{}, err
			}
			if offered {
				if err := c.startTLS(ctx, nil); err != nil {
					return session.Startup{}, err
				}
			}
		case codeCancel:
			if len(body) >= 8 {
				c.srv.handleCancelRequest(ctx, binary.BigEndian.Uint32(body), binary.BigEndian.Uint32(body[4:]))
			}
			return session.Startup{}, errCloseSilently
		default:
			return c.handleStartupMessage(code, body)
		}
	}
	return session.Startup{}, pgerror.New(pgerror.ProtocolViolation, "too many requests for encryption")
}

// readStartupPacket reads one startup-phase packet, which has no type byte. It bypasses the buffered reader,
// because the bytes after an encryption request must stay unread.
func readStartupPacket(r io.Reader) (code uint32, body []byte, err error) {
	var head [4]byte
	if _, err := io.ReadFull(r, head[:1]); err != nil {
		return 0, nil, errCloseSilently // closed without data, probably a port probe
	}
	if head[0] == tlsHandshakeByte {
		return 0, nil, errDirectTLS
	}
	if _, err := io.ReadFull(r, head[1:]); err != nil {
		return 0, nil, err
	}
	n := binary.BigEndian.Uint32(head[:])
	if n < 8 || n > maxStartupBytes {
		return 0, nil, pgerror.New(pgerror.ProtocolViolation, "invalid length of startup packet")
	}
	body = make([]byte, n-4)
	if _, err := io.ReadFull(r, body); err != nil {
		return 0, nil, err
	}
	return binary.BigEndian.Uint32(body), body[4:], nil
}

// handleStartupMessage parses a StartupMessage. It queues NegotiateProtocolVersion if the client requested a newer
// minor version or unknown protocol options.
func (c *conn) handleStartupMessage(code uint32, body []byte) (session.Startup, error) {
	var start session.Startup
	major, minor := code>>16, code&0xffff
	if major != 3 {
		return start, pgerror.New(pgerror.FeatureNotSupported,
			"unsupported frontend protocol %d.%d: server supports 3.0 to 3.0", major, minor)
	}
	params, unknown, err := parseStartupParameters(body)
	if err != nil {
		return start, err
	}
	if minor > 0 || len(unknown) > 0 {
		c.negotiate(unknown)
	}
	start.User, start.Database = truncateName(params["user"]), truncateName(params["database"])
	delete(params, "user")
	delete(params, "database")
	if start.User == "" {
		return start, pgerror.New(pgerror.InvalidAuthorization, "no PostgreSQL user name specified in startup packet")
	}
	if start.Database == "" {
		start.Database = start.User
	}
	if r, ok := params["replication"]; ok {
		if start.Replication = r == "database"; !start.Replication && !slices.Contains([]string{"false", "off", "no", "0"}, strings.ToLower(r)) {
			return start, pgerror.NotSupported("physical replication").WithHint("Connect with replication=database for logical replication.")
		}
		delete(params, "replication")
	}
	start.Options = params
	return start, nil
}

// maxNameBytes is PostgreSQL's maximum identifier length. Longer user and database names are truncated, as they are
// in SQL.
const maxNameBytes = 63

func truncateName(name string) string {
	if len(name) <= maxNameBytes {
		return name
	}
	end := maxNameBytes
	for end > 0 && !utf8.RuneStart(name[end]) {
		end--
	}
	return name[:end]
}

// negotiate queues NegotiateProtocolVersion, which pgproto3 does not implement.
func (c *conn) negotiate(unknown []string) {
	c.w.sendRaw('v', func(b []byte) []byte {
		b = binary.BigEndian.AppendUint32(b, pgproto3.ProtocolVersionNumber) // clients expect the major version too
		b = binary.BigEndian.AppendUint32(b, uint32(len(unknown)))
		for _, name := range unknown {
			b = append(append(b, name...), 0)
		}
		return b
	})
}

// parseStartupParameters parses the name/value pairs of a StartupMessage. Protocol options ("_pq_.") are returned
// separately in unknown. Settings inside the "options" parameter are merged in, but never override a parameter that
// is given directly.
func parseStartupParameters(body []byte) (params map[string]string, unknown []string, err error) {
	malformed := pgerror.New(pgerror.ProtocolViolation, "invalid startup packet layout: expected terminator as last byte")
	params = make(map[string]string)
	for {
		name, rest, ok := bytes.Cut(body, []byte{0})
		if !ok {
			return nil, nil, malformed
		}
		if len(name) == 0 {
			break
		}
		value, rest, ok := bytes.Cut(rest, []byte{0})
		if !ok {
			return nil, nil, malformed
		}
		body = rest
		if n := string(name); strings.HasPrefix(n, "_pq_.") {
			unknown = append(unknown, n)
		} else {
			params[strings.ToLower(n)] = string(value)
		}
	}
	options := params["options"]
	delete(params, "options")
	given, err := parseOptions(options)
	if err != nil {
		return nil, nil, err
	}
	for name, value := range given {
		if _, ok := params[name]; !ok {
			params[name] = value
		}
	}
	return params, unknown, nil
}

// parseOptions parses the "options" startup parameter. It holds command-line arguments of the form -c name=value or
// --name=value, in which a backslash escapes a space.
func parseOptions(s string) (map[string]string, error) {
	words := splitWords(s)
	given := make(map[string]string)
	for i := 0; i < len(words); i++ {
		word := words[i]
		switch {
		case word == "-c" && i+1 < len(words):
			i++
			word = words[i]
		case strings.HasPrefix(word, "-c"):
			word = word[2:]
		case strings.HasPrefix(word, "--"):
			word = word[2:]
		default:
			return nil, pgerror.New(pgerror.SyntaxError, "invalid command-line argument for server process: %s", word)
		}
		name, value, ok := strings.Cut(word, "=")
		if !ok || name == "" {
			return nil, pgerror.New(pgerror.SyntaxError, "%s requires a value", word)
		}
		given[strings.ToLower(strings.ReplaceAll(name, "-", "_"))] = value
	}
	return given, nil
}

func splitWords(s string) []string {
	var words []string
	var word []byte
	in := false
	for i := 0; i < len(s); i++ {
		switch b := s[i]; {
		case b == '\\' && i+1 < len(s):
			i++
			word, in = append(word, s[i]), true
		case b == ' ' || b == '\t' || b == '\n':
			if in {
				words, word, in = append(words, string(word)), nil, false
			}
		default:
			word, in = append(word, b), true
		}
	}
	if in {
		words = append(words, string(word))
	}
	return words
}

// openSession opens the session and sends the messages that complete the startup, ending with ReadyForQuery.
func (c *conn) openSession(start session.Startup) error {
	start.Remote, start.Local = c.net.RemoteAddr().String(), c.net.LocalAddr().String()
	if secured, ok := c.net.(*tls.Conn); ok {
		state := secured.ConnectionState()
		start.TLS, start.Cipher = strings.Replace(tls.VersionName(state.Version), " ", "v", 1), tls.CipherSuiteName(state.CipherSuite)
	}
	start.PID = c.pid
	start.Reserved = c.reserved
	start.Client = c
	start.Wake = c.wakeIdle
	start.Memory = c.memory
	s, err := c.srv.backend.Open(c.srv.base, start)
	if err != nil {
		return fmt.Errorf("open session: %w", err)
	}
	c.session = s
	c.w.send(&pgproto3.AuthenticationOk{})
	params := s.Parameters()
	for _, name := range slices.Sorted(maps.Keys(params)) {
		c.w.send(&pgproto3.ParameterStatus{Name: name, Value: params[name]})
		c.reported[name] = params[name]
	}
	c.w.send(&pgproto3.BackendKeyData{ProcessID: c.pid, SecretKey: c.secret})
	c.sendReadyForQuery()
	_ = c.net.SetWriteDeadline(time.Now().Add(c.srv.cfg.StartupTimeout)) // restart the deadline: opening the session may have used it up
	return c.w.flush()
}
