package cli

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/spf13/cobra"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/metadata"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/skiff-k8s/skiff/cluster"
	"github.com/skiff-k8s/skiff/cmd/internal/why"
)

// whyExitStatus is documented in the command's help; errors exit with 1 too.
var whyExitStatus = map[why.State]int{why.Unknown: 1, why.Blocked: 2, why.Waiting: 3}

type whyOptions struct {
	local                          target
	kubeconfig, context, namespace string
	timeout                        time.Duration
}

func whyCommand() *cobra.Command {
	var o whyOptions
	cmd := &cobra.Command{
		Use: "why KIND/NAME", Short: "Explain why a workload is stuck and suggest a fix",
		Long: `Follow a Deployment, ReplicaSet, StatefulSet, DaemonSet, Job, Pod, Service,
PersistentVolumeClaim or terminating Namespace to the step that blocks it.

The command only reads from the API, so it works on any Kubernetes cluster. It selects the
cluster as kubectl does. Without a kubeconfig, or with --name or --data-dir, it uses a local
skiff cluster.

Exit status: 0 healthy, 1 error or failed read, 2 blocked, 3 in progress.`,
		Example: "  skiff why deployment/web\n  skiff why svc/db -n shop --context staging\n  skiff why ns/old --name dev",
		RunE: func(cmd *cobra.Command, args []string) error {
			result, err := o.diagnose(cmd, args)
			if err != nil {
				return errors.New(why.Printable(err.Error())) // it may quote the server
			}
			if _, err := fmt.Fprint(cmd.OutOrStdout(), result); err != nil {
				return err
			}
			if status := whyExitStatus[result.State()]; status != 0 {
				os.Exit(status)
			}
			return nil
		},
	}
	o.local.flags(cmd)
	cmd.Flags().StringVar(&o.kubeconfig, "kubeconfig", "", "kubeconfig file (default $KUBECONFIG, then ~/.kube/config, then the local cluster's)")
	cmd.Flags().StringVar(&o.context, "context", "", "kubeconfig context (default the current context)")
	cmd.Flags().StringVarP(&o.namespace, "namespace", "n", "", "namespace of the object (default the context's namespace)")
	cmd.Flags().DurationVar(&o.timeout, "timeout", time.Minute, "time limit for all API requests together")
	return cmd
}

func (o *whyOptions) diagnose(cmd *cobra.Command, args []string) (*why.Object, error) {
	t, err := why.ParseTarget(args)
	if err != nil {
		return nil, err
	}
	if o.timeout <= 0 {
		return nil, errors.New("--timeout must be positive, for example 30s")
	}
	if err := o.selectCluster(cmd); err != nil {
		return nil, err
	}
	loader := o.loader()
	config, err := loader.ClientConfig()
	if clientcmd.IsEmptyConfig(err) {
		return nil, errors.New("the kubeconfig is missing or selects no cluster; check --kubeconfig, KUBECONFIG and --context, or select a local cluster with --name")
	}
	if err == nil && t.Namespace == "" {
		t.Namespace, _, err = loader.Namespace()
	}
	if err != nil {
		return nil, fmt.Errorf("load kubeconfig: %w", err)
	}
	config.QPS = -1 // requests are few and sequential
	config.WarningHandler = rest.NoWarnings{}
	client, err := kubernetes.NewForConfig(config)
	if err != nil {
		return nil, err
	}
	meta, err := metadata.NewForConfig(config)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(cmd.Context(), o.timeout)
	defer cancel()
	result, err := why.Diagnose(why.APIReader(ctx, client, meta, t.Namespace), t, time.Now(), o.kubectlFlags()...)
	if apierrors.IsNotFound(err) && t.Kind != "Namespace" {
		return nil, fmt.Errorf("%s %q not found in namespace %q at %s; check the name, -n and --context", t.Kind, t.Name, t.Namespace, config.Host)
	}
	if err != nil {
		return nil, fmt.Errorf("cannot read %s %q: %w", t.Kind, t.Name, err)
	}
	return result, nil
}

func (o *whyOptions) loader() clientcmd.ClientConfig {
	rules := clientcmd.NewDefaultClientConfigLoadingRules()
	rules.ExplicitPath, rules.MigrationRules, rules.WarnIfAllMissing = o.kubeconfig, nil, false
	overrides := &clientcmd.ConfigOverrides{CurrentContext: o.context}
	overrides.Context.Namespace = o.namespace
	return clientcmd.NewNonInteractiveDeferredLoadingClientConfig(rules, overrides)
}

// selectCluster switches to a local cluster's kubeconfig if one is named, or if kubectl would
// have no cluster. A broken kubeconfig never causes a fallback.
func (o *whyOptions) selectCluster(cmd *cobra.Command) error {
	explicit := o.kubeconfig != "" || o.context != ""
	switch named := cmd.Flags().Changed("name") || cmd.Flags().Changed("data-dir"); {
	case named && explicit:
		return errors.New("--name and --data-dir select a local cluster, and cannot be combined with --kubeconfig or --context")
	case named:
	case explicit || os.Getenv(clientcmd.RecommendedConfigPathEnvVar) != "":
		return nil
	default:
		if _, err := o.loader().ClientConfig(); !clientcmd.IsEmptyConfig(err) {
			return nil
		}
	}
	if err := o.local.resolve(cmd); err != nil {
		return err
	}
	o.kubeconfig = cluster.Paths{Dir: o.local.dir}.Kubeconfig()
	_, err := os.ReadFile(o.kubeconfig)
	switch {
	case errors.Is(err, os.ErrNotExist):
		return fmt.Errorf("no cluster in %s; start one with skiff up, or use --kubeconfig", o.local.dir)
	case errors.Is(err, os.ErrPermission):
		return fmt.Errorf("%w; run with sudo, or use --kubeconfig", err)
	}
	return err
}

func (o *whyOptions) kubectlFlags() []string {
	var flags []string
	if o.kubeconfig != "" {
		flags = append(flags, "--kubeconfig="+o.kubeconfig)
	}
	if o.context != "" {
		flags = append(flags, "--context="+o.context)
	}
	return flags
}
