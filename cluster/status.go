package cluster

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/skiff-k8s/skiff/cluster/internal/admin"
	"github.com/skiff-k8s/skiff/cluster/internal/config"
	"github.com/skiff-k8s/skiff/cluster/internal/node"
	"github.com/skiff-k8s/skiff/cluster/process"
)

// State is the overall condition of a cluster or agent.
type State string

// The states. A cluster is degraded if it runs but has problems, and unknown if its data
// directory cannot be read.
const (
	StateRunning  State = "Running"
	StateDegraded State = "Degraded"
	StateStopped  State = "Stopped"
	StateUnknown  State = "Unknown"
)

// Summary describes a cluster or agent on this host.
type Summary struct {
	Name       string          `json:"name"`
	Agent      bool            `json:"agent"`
	State      State           `json:"state"`
	DataDir    string          `json:"dataDir"`
	Server     string          `json:"server,omitempty"`
	Kubeconfig string          `json:"kubeconfig,omitempty"`
	Processes  []ProcessStatus `json:"processes"`
	// Nodes is set only by Status.
	Nodes    []NodeReadiness `json:"nodes,omitempty"`
	Problems []string        `json:"problems,omitempty"`
}

// ProcessStatus describes one of skiff's processes.
type ProcessStatus struct {
	Role Role   `json:"role"`
	Node string `json:"node"`
	// PID is 0 if the process is not running.
	PID int `json:"pid"`
	// Log is empty for an agent, which logs to standard error.
	Log string `json:"log,omitempty"`
}

// NodeReadiness is a node as the API server reports it.
type NodeReadiness struct {
	Name  string `json:"name"`
	Ready bool   `json:"ready"`
}

// Summarize describes the cluster or agent in dir from its files and processes.
func Summarize(dir string) (Summary, error) {
	s, p := Summary{DataDir: dir, State: StateStopped}, config.Paths{Dir: dir}
	c, err := Open(dir)
	if err == nil {
		s.Name, s.Server, s.Kubeconfig = c.Name, c.KubeconfigServer(), p.Kubeconfig()
		err = errors.Join(s.addProcess(p, config.ControlPlane, c.NodeName), s.addProcess(p, config.Node, c.NodeName))
		for _, n := range c.Staying() {
			err = errors.Join(err, s.addProcess(p.NodeDir(n.Name), config.Node, n.Name))
		}
	} else if n, agentErr := config.LoadNode(dir); agentErr == nil {
		s.Name, s.Server, s.Agent = filepath.Base(dir), n.Server, true
		err = s.addProcess(p, config.Node, n.NodeName)
	} else if !errors.Is(agentErr, fs.ErrNotExist) {
		err = agentErr
	}
	for _, proc := range s.Processes {
		if proc.PID == 0 && s.State != StateStopped {
			s.degrade(fmt.Errorf("the %s process of %s is not running; see skiff logs, and restart it with skiff up", proc.Role, proc.Node))
		}
	}
	return s, err
}

func (s *Summary) addProcess(p config.Paths, role Role, nodeName string) (err error) {
	proc := ProcessStatus{Role: role, Node: nodeName}
	if !s.Agent {
		proc.Log = p.Log(role)
	}
	if proc.PID, err = process.Running(p.Lock(role)); proc.PID != 0 {
		s.State = StateRunning
	}
	s.Processes = append(s.Processes, proc)
	return err
}

func (s *Summary) degrade(problem error) {
	s.State, s.Problems = StateDegraded, append(s.Problems, problem.Error())
}

// probeTimeout limits how long a status query waits for the API server.
const probeTimeout = 10 * time.Second

// Status is Summarize with the health of the API server and the nodes.
func Status(ctx context.Context, dir string) (Summary, error) {
	s, err := Summarize(dir)
	if err != nil || s.State == StateStopped {
		return s, err
	}
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	query := clusterNodes
	if s.Agent {
		query = agentNode
	}
	nodes, err := query(ctx, config.Paths{Dir: dir})
	if err != nil {
		s.degrade(fmt.Errorf("API server: %w", err))
	}
	for _, n := range nodes {
		ready, why := nodeReady(&n)
		if !ready {
			s.degrade(why)
		}
		s.Nodes = append(s.Nodes, NodeReadiness{n.Name, ready})
	}
	return s, nil
}

// clusterNodes returns all nodes, with an error if the API server is not ready.
func clusterNodes(ctx context.Context, p config.Paths) ([]corev1.Node, error) {
	client, err := admin.Client(p)
	if err != nil {
		return nil, err
	}
	list, err := client.CoreV1().Nodes().List(ctx, metav1.ListOptions{})
	if err != nil {
		return nil, err
	}
	return list.Items, client.CoreV1().RESTClient().Get().AbsPath("/readyz").Do(ctx).Error()
}

// agentNode returns the one node that an agent is allowed to read.
func agentNode(ctx context.Context, p config.Paths) ([]corev1.Node, error) {
	n, err := config.LoadNode(p.Dir)
	if err != nil {
		return nil, err
	}
	creds, err := admin.JoinedCredentials(p)
	if err != nil {
		return nil, err
	}
	defer creds.Conns.CloseAll()
	client, err := node.Client(n, creds)
	if err != nil {
		return nil, err
	}
	own, err := client.CoreV1().Nodes().Get(ctx, n.NodeName, metav1.GetOptions{})
	if err != nil {
		return nil, err
	}
	return []corev1.Node{*own}, nil
}
