package s3

import (
	"context"
	"errors"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"slices"
	"sync/atomic"
	"time"

	"github.com/minio/minio-go/v7"

	"github.com/ssmr/ssmr/internal/lib/backoff"
)

const (
	// requestTimeout limits one request, including its retries. A transfer thus survives an outage of about that length.
	requestTimeout = 5 * time.Minute
	// The pause between two attempts grows from firstRetry to maxRetry.
	firstRetry = 100 * time.Millisecond
	maxRetry   = 10 * time.Second
	// firstContactAttempts limits the attempts while the server has never answered. Its address is then likely to be wrong.
	firstContactAttempts = 5
	// libraryAttempts is the number of attempts that the client library makes by itself. Its pauses are too short for an outage,
	// but it needs a second attempt to correct the bucket's region.
	libraryAttempts = 2
)

// request calls send until it succeeds, fails permanently or has taken requestTimeout. It translates the error.
func (s *Store) request(ctx context.Context, send func(context.Context) error) error {
	limited, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	var delay backoff.Exponential
	var failure error
	for attempt := 1; ; attempt++ {
		err := s.attempt(limited, send)
		if err == nil {
			return nil
		}
		if failure == nil || limited.Err() == nil { // the timeout says less than the previous error
			failure = err
		}
		pause := delay.Next(firstRetry, maxRetry)
		mayRetry := s.responses.answered.Load() || attempt < firstContactAttempts
		if !isTransient(err) || !mayRetry || !backoff.Sleep(limited, pause-rand.N(pause/2)) {
			break
		}
	}
	if ctx.Err() != nil {
		return ctx.Err()
	}
	return s.translate(failure)
}

func (s *Store) attempt(ctx context.Context, send func(context.Context) error) error {
	if s.role != nil {
		if err := s.role.renew(ctx); err != nil {
			return err
		}
	}
	return send(ctx)
}

var errInterrupted = errors.New("the download was interrupted")

// transientCodes lists the errors that servers send with a status that does not ask for a retry.
var transientCodes = []string{"InternalError", "OperationAborted", "RequestTimeout", "SlowDown", "Throttling", "ThrottlingException"}

// isTransient reports whether an error is that of an overloaded or failing server, or of the network.
func isTransient(err error) bool {
	if response, ok := errors.AsType[minio.ErrorResponse](err); ok {
		status := response.StatusCode
		isServerError := status >= http.StatusInternalServerError && status != http.StatusNotImplemented && status != http.StatusInsufficientStorage
		return isServerError || status == http.StatusRequestTimeout || status == http.StatusTooManyRequests || slices.Contains(transientCodes, response.Code)
	}
	_, isNetwork := errors.AsType[net.Error](err)
	return isNetwork || errors.Is(err, errInterrupted) || errors.Is(err, io.ErrUnexpectedEOF)
}

// responseWatcher is a transport that records the facts that the client library does not report.
type responseWatcher struct {
	http.RoundTripper
	answered atomic.Bool
	// markedDeleted means that the server has answered a deletion by hiding the object behind a delete marker.
	markedDeleted atomic.Bool
}

func (w *responseWatcher) RoundTrip(request *http.Request) (*http.Response, error) {
	response, err := w.RoundTripper.RoundTrip(request)
	if err != nil {
		return nil, err
	}
	w.answered.Store(true)
	if request.Method == http.MethodDelete && response.Header.Get("X-Amz-Delete-Marker") == "true" {
		w.markedDeleted.Store(true)
	}
	return response, nil
}
