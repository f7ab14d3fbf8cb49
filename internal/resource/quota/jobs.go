package quota

import "sync"

// Jobs runs at most one job for each owner, so a job may wait for as long as it must. It has no queue: a periodic loop offers
// the remaining work again. The zero value is ready for use, and is safe for concurrent use.
type Jobs struct {
	owners  sync.Map // the set of owners with a running job
	running sync.WaitGroup
}

// Start runs job in the background, unless the owner has a running job.
func (j *Jobs) Start(owner Owner, job func()) {
	if _, busy := j.owners.LoadOrStore(owner, nil); busy {
		return
	}
	j.running.Go(func() {
		defer j.owners.Delete(owner)
		job()
	})
}

// Running reports whether the owner has a running job.
func (j *Jobs) Running(owner Owner) bool {
	_, busy := j.owners.Load(owner)
	return busy
}

// Wait returns when all jobs have ended.
func (j *Jobs) Wait() { j.running.Wait() }
