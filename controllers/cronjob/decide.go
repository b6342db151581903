package cronjob

import (
	"fmt"
	"sort"
	"strings"
	"time"

	"github.com/robfig/cron/v3"
	batchv1 "k8s.io/api/batch/v1"

	"github.com/skiff-k8s/skiff/internal/saturate"
)

// parse reads a schedule in its time zone, which is the process's when none is named.
func parse(c *batchv1.CronJob) (cron.Schedule, error) {
	spec := c.Spec.Schedule
	if c.Spec.TimeZone != nil && !strings.Contains(spec, "TZ") {
		if _, err := time.LoadLocation(*c.Spec.TimeZone); err != nil {
			return nil, fmt.Errorf("time zone %q is unknown: %w", *c.Spec.TimeZone, err)
		}
		spec = fmt.Sprintf("TZ=%s %s", *c.Spec.TimeZone, spec)
	}
	if strings.Contains(spec, "TZ=") && !strings.Contains(spec, " ") { // the parser would panic
		return nil, fmt.Errorf("schedule %q has only a time zone", c.Spec.Schedule)
	}
	s, err := cron.ParseStandard(spec)
	if err != nil {
		return nil, fmt.Errorf("schedule %q: %w", c.Spec.Schedule, err)
	}
	return s, nil
}

// due finds the last time before now that a Job should have been made, the zero time for
// none; missed counts the times that passed, manyMissed being "too many to count".
func due(c *batchv1.CronJob, s cron.Schedule, now time.Time) (last time.Time, missed int) {
	from := c.CreationTimestamp.Time
	if c.Status.LastScheduleTime != nil {
		from = c.Status.LastScheduleTime.Time
	}
	if d := c.Spec.StartingDeadlineSeconds; d != nil {
		if earliest := now.Add(-saturate.Seconds(*d)); earliest.After(from) {
			from = earliest
		}
	}
	if earliest := now.AddDate(-lookbackYears, 0, 0); earliest.After(from) {
		from = earliest
	}
	first := s.Next(from)
	if first.IsZero() || first.After(now) {
		return time.Time{}, 0
	}
	second := s.Next(first)
	if second.IsZero() || second.After(now) {
		return first, 1
	}
	// The interval of the first two gives an estimate of the count.
	interval := second.Sub(first)
	if interval < time.Second {
		return first, manyMissed
	}
	missed = int(now.Sub(first)/interval) + 1
	if _, even := s.(cron.ConstantDelaySchedule); even {
		return first.Add(time.Duration(missed-1) * interval), missed
	}
	// The latest start time is the first second that has no later one up to now.
	seconds := sort.Search(int(now.Sub(first)/time.Second), func(i int) bool {
		at := s.Next(first.Add(time.Duration(i) * time.Second))
		return at.IsZero() || at.After(now)
	})
	return first.Add(time.Duration(seconds) * time.Second), missed
}

// lookbackYears bounds the search for a missed start. It covers a schedule for February 29.
const lookbackYears = 5

// manyMissed is what deserves a warning: most likely the clock jumped.
const manyMissed = 101

// next is how long until the next time.
func next(s cron.Schedule, now time.Time) time.Duration {
	at := s.Next(now)
	if at.IsZero() {
		return 0
	}
	return at.Sub(now) + 100*time.Millisecond
}

// jobName is the same for the same time, so that two tries make one Job.
func jobName(c *batchv1.CronJob, at time.Time) string {
	return fmt.Sprintf("%s-%d", c.Name, at.Unix()/60)
}
