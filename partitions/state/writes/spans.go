package writes

import (
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
)

// runSpans updates or deletes the objects in the Write's spans, up to the limits of one log entry.
func (o *Executor) runSpans() error {
	spans, err := command.NormalizeSpansLong(o.Evaluator.Env.Interrupt, o.Write.Spans, o.Write.Table)
	for i, s := range spans {
		stopped, err := o.runSpan(s)
		if stopped != "" {
			o.Result.Rest = append([]command.Span{{Start: stopped, End: s.End}}, spans[i+1:]...)
		}
		if err != nil || stopped != "" {
			return err
		}
	}
	return err
}

// runSpan processes one span. If it reaches a limit, it returns the id of the next object. If it fails, it returns
// the key just after the failing object. Otherwise it returns "".
func (o *Executor) runSpan(s command.Span) (stopped object.ID, err error) {
	err = o.buffer.Scan(s, func(c *BufferedObject, bytes int) (bool, error) {
		if o.Usage.limitReached() {
			stopped = c.ID
			return false, nil
		}
		o.Usage.scanned++
		o.Usage.scannedBytes += bytes
		affected := o.Result.Affected
		if err := o.updateOrDelete(c); err != nil {
			stopped = c.ID + "\x00"
			return false, err
		}
		if o.Write.CountsFiltered && o.Result.Affected == affected {
			o.Result.Filtered++
		}
		return true, nil
	})
	return stopped, err
}
