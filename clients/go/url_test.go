// URLs, options and slots.

package envelopedb

import (
	"crypto/tls"
	"fmt"
	"math"
	"strings"
	"testing"
	"time"
)

func TestURLForms(t *testing.T) {
	for url, want := range map[string]string{
		"envelopedb://h":                         `[h:9001] "" "" ""`,
		"envelopedb://h:1/":                      `[h:1] "" "" ""`,
		"envelopedb://u:p@a:9002,b,[::1]:9003/x": `[a:9002 b:9001 [::1]:9003] "u" "p" "x"`,
		"envelopedb://u%40:p%2F+:%ff@[::1]/a%2F": `[[::1]:9001] "u@" "p/+:\xff" "a/"`,
		"envelopedbs://:p@h?":                    `[h:9001] "" "p" ""`,
	} {
		c, err := newConfig(url, nil)
		check(t, err)
		equal(t, fmt.Sprintf("%v %q %q %q", c.addresses, c.user, c.password, c.bucket), want)
		equal(t, c.tls != nil, strings.HasPrefix(url, "envelopedbs"))
	}
}

func TestEmptyPasswordDiffersFromNone(t *testing.T) {
	for url, want := range map[string]bool{"envelopedb://u@h": false, "envelopedb://u:@h": true} {
		c, err := newConfig(url, nil)
		check(t, err)
		equal(t, c.password != nil, want)
	}
}

func TestBadURLsAreRefusedWithoutQuotingThePassword(t *testing.T) {
	urls := []string{"", "u:secret@h", "redis://u:secret@h", "envelopedb://u:secret", "envelopedb://u:secret%zz@h",
		"envelopedb://u:1/secret@h", "envelopedb://u:1?secret@h", "envelopedb://u:secret#@h"}
	for _, rest := range []string{"", "h,", "h:", "h:0", "h:65536", "h:x", "::1", "[::1", "[h]", "a b",
		"h/%ff", "h/a/b", "h?x=1", "h?ca=url_test.go"} {
		urls = append(urls, "envelopedb://u:secret@"+rest)
	}
	for _, query := range []string{"ca=", "ca=missing", "ca=go.mod", "ca=a&ca=b", "cert=go.mod",
		"cert=go.mod&key=go.mod"} {
		urls = append(urls, "envelopedbs://u:secret@h?"+query)
	}
	for _, url := range urls {
		t.Run(url, func(t *testing.T) {
			_, err := newConfig(url, nil)
			fails(t, err, ErrInvalid, notApplied)
			equal(t, strings.Contains(err.Error(), "secret"), false)
		})
	}
}

func TestBadOptionsAreRefused(t *testing.T) {
	for _, option := range []Option{WithTimeout(0), WithSessionIdle(time.Millisecond), WithTLS(&tls.Config{})} {
		fails(t, errorFrom(newConfig("envelopedb://h", []Option{option})), ErrInvalid, notApplied)
	}
}

func TestTLSSettingsAreCopied(t *testing.T) {
	settings := &tls.Config{ServerName: "node"}
	c, err := newConfig("envelopedbs://h", []Option{WithTLS(settings)})
	check(t, err)
	equal(t, c.tls != settings && c.tls.ServerName == "node", true)
}

func TestTimeToLiveIsPositiveAndRoundedUp(t *testing.T) {
	for ttl, want := range map[time.Duration]uint64{1: 1, 1e6: 1, 1e6 + 1: 2, math.MaxInt64: 9223372036855} {
		put, err := newPut(nil, []WriteOption{TTL(ttl)})
		check(t, err)
		equal(t, put.TtlMs, want)
	}
	db := newFakeNode(t, 1).connect()
	fails(t, errorFrom(db.Put(background, "k", nil, TTL(0))), ErrInvalid, notApplied)
	fails(t, errorFrom(db.Expire(background, "k", -1)), ErrInvalid, notApplied)
	fails(t, errorFrom(db.Lock(background, "k", TTL(0))), ErrInvalid, notApplied)
	fails(t, errorFrom(db.Batch().Put("k", nil, TTL(0)).Delete("l").Commit(background)), ErrInvalid, notApplied)
}

func TestSlots(t *testing.T) {
	for key, want := range map[string]uint32{"": 0, "123456789": 12739, "foo": 12182, "x{123456789}{y}": 12739} {
		equal(t, slotOf([]byte(key)), want)
	}
	equal(t, slotOf([]byte("a{{b}}")), slotOf([]byte("{b")))
	equal(t, slotOf([]byte("}a{b}")), slotOf([]byte("b")))
	equal(t, slotOf([]byte("a{}{b}")) == slotOf([]byte("c{}{b}")), false)
}
