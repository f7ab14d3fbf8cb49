package console

import (
	"sync"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// roleRequests counts the running requests of each role. The zero value is ready to use.
type roleRequests struct {
	mu     sync.Mutex
	counts map[object.RoleID]int // guarded by mu
}

// enter counts a request, or fails if the role already has maxRequestsPerRole. It does not count the requests of
// superusers.
func (q *roleRequests) enter(r *request, role *catalog.Role) error {
	if role == nil || role.Superuser {
		return nil
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.counts[role.ID] == maxRequestsPerRole {
		return pgerror.New(pgerror.TooManyConnections, "too many console requests for role %q", role.Name)
	}
	if q.counts == nil {
		q.counts = make(map[object.RoleID]int)
	}
	q.counts[role.ID]++
	r.counted = role.ID
	return nil
}

// leave ends a request. It does nothing if enter has not counted the request.
func (q *roleRequests) leave(r *request) {
	if r.counted == 0 {
		return
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.counts[r.counted]--; q.counts[r.counted] == 0 {
		delete(q.counts, r.counted)
	}
}
