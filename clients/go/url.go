// Parses the URL. Package net/url cannot do it, because it knows only one host and quotes the password in its
// errors. No error here quotes the URL either, because a badly encoded password may end up in any part.

package envelopedb

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/url"
	"os"
	"regexp"
	"strconv"
	"strings"
	"unicode/utf8"
)

const defaultPort = "9001"

var hostAndPort = regexp.MustCompile(`^(?:([\w.-]+)|\[([\da-fA-F.]*:[\da-fA-F:.]*)\])(?::(\d+))?$`)

func (c *config) parseURL(text string) error {
	scheme, rest, _ := strings.Cut(text, "://")
	secure := strings.EqualFold(scheme, "envelopedbs")
	if !secure && !strings.EqualFold(scheme, "envelopedb") {
		return errors.New("it must begin with envelopedb:// or envelopedbs://")
	}
	rest, query, _ := strings.Cut(rest, "?")
	hosts, path, _ := strings.Cut(rest, "/")
	if strings.Contains(text, "#") || strings.ContainsAny(path, "@/") {
		return errors.New("percent-encode #, / and @ in the user, password and bucket")
	}
	if at := strings.LastIndexByte(hosts, '@'); at >= 0 {
		if err := c.parseCredentials(hosts[:at]); err != nil {
			return err
		}
		hosts = hosts[at+1:]
	}
	for i, host := range strings.Split(hosts, ",") {
		address, ok := parseAddress(host)
		if !ok {
			return fmt.Errorf("address %d must be a host with an optional port from 1 to 65535", i+1)
		}
		c.addresses = append(c.addresses, address)
	}
	bucket, err := url.PathUnescape(path)
	if err != nil || !utf8.ValidString(bucket) {
		return errors.New("the bucket is not percent-encoded UTF-8")
	}
	c.bucket = bucket
	files, err := parseQuery(query)
	switch {
	case err != nil:
		return err
	case secure:
		return c.loadTLS(files)
	case len(files) > 0 || c.tls != nil:
		return errors.New("TLS settings need envelopedbs://")
	}
	return nil
}

func (c *config) parseCredentials(text string) error {
	rawUser, rawPassword, hasPassword := strings.Cut(text, ":")
	user, userErr := url.PathUnescape(rawUser)
	password, passwordErr := url.PathUnescape(rawPassword)
	if userErr != nil || passwordErr != nil || !utf8.ValidString(user) {
		return errors.New("the user or password is not percent-encoded")
	}
	c.user = user
	if hasPassword {
		c.password = []byte(password)
	}
	return nil
}

func parseAddress(text string) (string, bool) {
	parts := hostAndPort.FindStringSubmatch(text)
	if parts == nil {
		return "", false
	}
	host, port := parts[1]+parts[2], parts[3]
	if port == "" {
		port = defaultPort
	}
	number, err := strconv.ParseUint(port, 10, 16)
	return net.JoinHostPort(host, port), err == nil && number > 0
}

func parseQuery(query string) (map[string]string, error) {
	files := map[string]string{}
	if query == "" {
		return files, nil
	}
	for pair := range strings.SplitSeq(query, "&") {
		name, value, _ := strings.Cut(pair, "=")
		if name != "ca" && name != "cert" && name != "key" {
			return nil, errors.New("it has a parameter other than ca, cert and key")
		}
		file, err := url.PathUnescape(value)
		if err != nil || file == "" || files[name] != "" {
			return nil, fmt.Errorf("%s must name one file", name)
		}
		files[name] = file
	}
	return files, nil
}

func (c *config) loadTLS(files map[string]string) error {
	if c.tls == nil {
		c.tls = &tls.Config{}
	}
	if (files["cert"] == "") != (files["key"] == "") {
		return errors.New("cert and key must be given together")
	}
	if files["ca"] != "" {
		pem, err := os.ReadFile(files["ca"])
		if err != nil {
			return fmt.Errorf("cannot read ca: %w", err)
		}
		c.tls.RootCAs = x509.NewCertPool()
		if !c.tls.RootCAs.AppendCertsFromPEM(pem) {
			return errors.New("ca holds no PEM certificate")
		}
	}
	if files["cert"] != "" {
		certificate, err := tls.LoadX509KeyPair(files["cert"], files["key"])
		if err != nil {
			return fmt.Errorf("cannot read cert and key: %w", err)
		}
		c.tls.Certificates = []tls.Certificate{certificate}
	}
	return nil
}
