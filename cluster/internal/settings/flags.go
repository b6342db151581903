package settings

import (
	"fmt"
	"os"
	"strings"

	"github.com/spf13/pflag"
)

// flagValue collects the text of a flag. Validation happens later, the same for every source.
type flagValue struct {
	form form
	text []string
}

func (v *flagValue) String() string { return strings.Join(v.text, ",") }
func (v *flagValue) Type() string   { return v.form.Type }

func (v *flagValue) Set(s string) error {
	switch v.form.Shape {
	case List:
		v.text = append(v.text, split(s, ",")...)
	case Pairs:
		v.text = append(v.text, split(s, "\r\n")...)
	default:
		v.text = []string{s}
	}
	return nil
}

// Bind adds the flags of a command. After they are parsed, the returned function reads the
// settings from the flags and, where a flag is absent, from the environment.
func Bind(flags *pflag.FlagSet, c Command) func() (Given, error) {
	var bound []*Setting
	for _, s := range All() {
		if s.AcceptedBy(c) {
			s.bind(flags)
			bound = append(bound, s)
		}
	}
	return func() (Given, error) {
		g := Given{}
		for _, s := range bound {
			v, err := s.read(flags)
			if err != nil {
				return nil, err
			}
			if v.From == "" {
				continue
			}
			if err := s.Validate(v); err != nil {
				return nil, err
			}
			g[s] = v
		}
		return g, nil
	}
}

func (s *Setting) bind(flags *pflag.FlagSet) {
	usage := s.Usage
	if s.Shape == Pairs {
		usage += " (repeatable)"
	}
	if s.Default != "" {
		usage += " (default " + s.Default + ")"
	}
	f := flags.VarPF(&flagValue{form: s.form}, s.Flag, "", usage)
	if s.Shape == Switch {
		f.NoOptDefVal = "true"
	}
	if s.Secret {
		flags.String(s.Flag+"-file", "", "read --"+s.Flag+" from this `file`")
	}
}

// read returns a Value without From if neither a flag nor a variable is set.
func (s *Setting) read(flags *pflag.FlagSet) (Value, error) {
	flag, fileFlag, env, fileEnv := flags.Lookup(s.Flag), s.Flag+"-file", os.Getenv(s.Env()), ""
	if s.Secret {
		fileEnv = os.Getenv(s.Env() + "_FILE")
		if err := os.Unsetenv(s.Env()); err != nil { // child processes must not inherit it
			return Value{}, err
		}
	}
	switch fromFile := s.Secret && flags.Changed(fileFlag); {
	case flag.Changed && fromFile:
		return Value{}, fmt.Errorf("--%s and --%s are both set; remove one of them", s.Flag, fileFlag)
	case flag.Changed:
		return Value{Text: flag.Value.(*flagValue).text, From: "--" + s.Flag}, nil
	case fromFile:
		return s.FromFile(flags.Lookup(fileFlag).Value.String(), "--"+fileFlag)
	case env != "" && fileEnv != "":
		return Value{}, fmt.Errorf("%s and %[1]s_FILE are both set; remove one of them", s.Env())
	case fileEnv != "":
		return s.FromFile(fileEnv, s.Env()+"_FILE")
	case env != "":
		v := flagValue{form: s.form}
		err := v.Set(strings.TrimSpace(env))
		return Value{Text: v.text, From: s.Env()}, err
	}
	return Value{}, nil
}
