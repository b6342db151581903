// Package tokensecret fills Secrets of type kubernetes.io/service-account-token with a
// long-lived token, and deletes them when their ServiceAccount is deleted.
package tokensecret

import (
	"context"
	"errors"
	"fmt"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/types"
	corelisters "k8s.io/client-go/listers/core/v1"
	"k8s.io/utils/ptr"

	"github.com/skiff-k8s/skiff/controllers/controller"
)

// Config configures the controller.
type Config struct {
	controller.Config
	// Sign issues the token for a Secret.
	Sign func(*corev1.ServiceAccount, *corev1.Secret) (string, error)
	// RootCA is stored as ca.crt, unless it is empty.
	RootCA []byte
}

// Controller reconciles token Secrets.
type Controller struct {
	cfg     Config
	loop    *controller.Loop[controller.Key]
	secrets corelisters.SecretLister
}

// New creates the controller.
func New(cfg Config) (*Controller, error) {
	core := cfg.Informers.Core().V1()
	c := &Controller{cfg: cfg, secrets: core.Secrets().Lister()}
	c.loop = controller.NewLoop("serviceaccount-token-controller", 2, cfg.Clock, cfg.Logger, c.reconcile)
	return c, errors.Join(
		controller.Watch(c.loop, core.Secrets().Informer(), controller.OnEach(c.secretChanged)),
		controller.Watch(c.loop, core.ServiceAccounts().Informer(), controller.OnEach(c.accountChanged)),
	)
}

// Run reconciles until ctx is canceled.
func (c *Controller) Run(ctx context.Context) error { return c.loop.Run(ctx) }

func (c *Controller) secretChanged(s *corev1.Secret) {
	if s.Type == corev1.SecretTypeServiceAccountToken {
		c.loop.Add(controller.KeyOf(s))
	}
}

func (c *Controller) accountChanged(account *corev1.ServiceAccount) {
	secrets, err := c.secrets.Secrets(account.Namespace).List(labels.Everything())
	if err != nil {
		return
	}
	for _, s := range secrets {
		if s.Annotations[corev1.ServiceAccountNameKey] == account.Name {
			c.secretChanged(s)
		}
	}
}

func (c *Controller) reconcile(ctx context.Context, key controller.Key) (time.Duration, error) {
	s, err := c.secrets.Secrets(key.Namespace).Get(key.Name)
	if apierrors.IsNotFound(err) {
		return 0, nil
	}
	if err != nil {
		return 0, fmt.Errorf("reading Secret: %w", err)
	}
	if s.Type != corev1.SecretTypeServiceAccountToken || s.DeletionTimestamp != nil {
		return 0, nil
	}
	// Neither issuing nor deleting a token may rely on a cached account.
	name, uid := s.Annotations[corev1.ServiceAccountNameKey], types.UID(s.Annotations[corev1.ServiceAccountUIDKey])
	account, err := c.cfg.Client.CoreV1().ServiceAccounts(s.Namespace).Get(ctx, name, metav1.GetOptions{})
	switch {
	case err == nil && (uid == "" || uid == account.UID):
		return 0, c.fill(ctx, account, s)
	case err != nil && !apierrors.IsNotFound(err):
		return 0, fmt.Errorf("reading ServiceAccount %q: %w", name, err)
	case uid == "":
		c.cfg.Events.Eventf(s, corev1.EventTypeWarning, "ServiceAccountNotFound", "No token is issued until ServiceAccount %q is created", name)
		return 0, nil
	}
	err = c.cfg.Client.CoreV1().Secrets(s.Namespace).Delete(ctx, s.Name, metav1.DeleteOptions{
		Preconditions: &metav1.Preconditions{UID: ptr.To(s.UID), ResourceVersion: ptr.To(s.ResourceVersion)},
	})
	if err != nil && !apierrors.IsNotFound(err) {
		return 0, fmt.Errorf("deleting the token of ServiceAccount %q: %w", name, err)
	}
	return 0, nil
}

func (c *Controller) fill(ctx context.Context, account *corev1.ServiceAccount, s *corev1.Secret) error {
	next := s.DeepCopy()
	metav1.SetMetaDataAnnotation(&next.ObjectMeta, corev1.ServiceAccountUIDKey, string(account.UID))
	if next.Data == nil {
		next.Data = map[string][]byte{}
	}
	if len(c.cfg.RootCA) > 0 {
		next.Data[corev1.ServiceAccountRootCAKey] = c.cfg.RootCA
	}
	if len(next.Data[corev1.ServiceAccountNamespaceKey]) == 0 {
		next.Data[corev1.ServiceAccountNamespaceKey] = []byte(s.Namespace)
	}
	if len(next.Data[corev1.ServiceAccountTokenKey]) == 0 {
		token, err := c.cfg.Sign(account, s)
		if err != nil {
			return fmt.Errorf("signing token: %w", err)
		}
		next.Data[corev1.ServiceAccountTokenKey] = []byte(token)
	}
	if equality.Semantic.DeepEqual(s, next) {
		return nil
	}
	if _, err := c.cfg.Client.CoreV1().Secrets(s.Namespace).Update(ctx, next, metav1.UpdateOptions{}); err != nil && !apierrors.IsNotFound(err) {
		return fmt.Errorf("updating Secret: %w", err)
	}
	return nil
}
