package flowcontrol

import (
	"math"
	"testing"
	"time"

	flowcontrolv1 "k8s.io/api/flowcontrol/v1"
	"k8s.io/utils/clock"
)

func TestQueuesAndSeriesAreBounded(t *testing.T) {
	k := &Controller{Config: Config{Seats: 10, Clock: clock.RealClock{}}, fs: map[string]*flowcontrolv1.FlowSchema{}, levels: map[string]*level{}}
	k.change(func() {
		k.plc = map[string]*flowcontrolv1.PriorityLevelConfiguration{"wide": {Spec: flowcontrolv1.PriorityLevelConfigurationSpec{
			Limited: &flowcontrolv1.LimitedPriorityLevelConfiguration{LimitResponse: flowcontrolv1.LimitResponse{
				Type:    flowcontrolv1.LimitResponseTypeQueue,
				Queuing: &flowcontrolv1.QueuingConfiguration{Queues: 10_000_000, HandSize: 2, QueueLengthLimit: math.MaxInt32},
			}},
		}}}
	})
	l := k.levels["wide"]
	if _, reason := l.enter(t.Context(), &schema{name: "deleted"}, math.MaxUint64, 1, time.Minute); reason != "" || len(l.queues) != maxQueues {
		t.Errorf("rejection %q, %d queues", reason, len(l.queues))
	}
	k.change(func() {})
	if len(l.counts.byFlow) != 0 {
		t.Errorf("series of deleted FlowSchemas remain: %v", l.counts.byFlow)
	}
}
