package settings

// These settings are used to join a cluster. They are not saved.
var (
	JoinServer = declare(Setting{
		Flag: "server", Field: "join.server", Example: "https://192.0.2.1:6443",
		Usage: "API server of the cluster to join; needed only the first time",
		Only:  Server | Agent,
	}, text("url"))

	Token = declare(Setting{
		Flag: "token", Field: "join.token", Example: "abcdef.0123456789abcdef@sha256:HASH",
		Usage: "join token from skiff token create",
		Only:  Server | Agent, Secret: true,
	}, text("token"))

	CAHash = declare(Setting{
		Flag: "ca-cert-hash", Field: "join.caCertHash", Example: "sha256:HASH",
		Usage: "hash of the cluster's CA, for a token that does not include it",
		Only:  Server | Agent,
	}, text("hash"))

	SkipCA = declare(Setting{
		Flag: "insecure-skip-ca-verification", Field: "join.insecureSkipCAVerification", Example: "true",
		Usage: "join without a CA hash; anyone who knows the token can then impersonate the server",
		Only:  Server | Agent,
	}, toggle(false))

	CertificateKey = declare(Setting{
		Flag: "certificate-key", Field: "join.certificateKey", Example: "KEY",
		Usage: "key from skiff token create --control-plane that decrypts the cluster's private keys",
		Only:  Server, Secret: true,
	}, text("key"))
)
