// What a client knows of the cluster that serves its database, so that it can find and recognize the successor.
// See "A successor" in docs/protocol.md.

package envelopedb

import (
	"errors"
	"net"
	"slices"
	"strings"

	"envelopedb.example/envelopedb/internal/pb"
)

type knownCluster struct {
	seeds        []string // from the URL or the predecessor, or where this cluster was found
	standbys     []string
	history      string
	ancestors    []string
	needsPrimary bool // false for a client that may have been started at a standby on purpose
}

// learn erases nothing for a node that lags or has just joined.
func (k *knownCluster) learn(lineage *pb.Lineage) {
	if len(lineage.GetAncestors()) > 0 {
		k.ancestors = lineage.Ancestors
	}
	if lineage.GetHistory() != "" {
		k.history, k.standbys, k.needsPrimary = lineage.History, lineage.Standbys, true
	}
}

func (k *knownCluster) isSucceededBy(lineage *pb.Lineage) bool {
	return isAmong(k.history, lineage.GetAncestors())
}

// objectionTo says why the client must not use a node, whatever its address.
func (k *knownCluster) objectionTo(lineage *pb.Lineage) error {
	if lineage.GetIsStandby() && k.needsPrimary {
		return errors.New("it is a standby")
	}
	if isAmong(lineage.GetHistory(), k.ancestors) {
		return errors.New("its cluster has been replaced")
	}
	return nil
}

func isAmong(history string, ancestors []string) bool {
	return history != "" && slices.ContainsFunc(ancestors, func(one string) bool { return strings.HasPrefix(one, history) })
}

// successorIn returns the addresses with which a retired cluster has ended a connection, or nil.
func successorIn(failure *Error) (addresses []string) {
	_, list, _ := strings.Cut(failure.Message, ": the cluster has moved to ")
	for address := range strings.SplitSeq(list, ",") {
		// An IPv6 address may lack its brackets.
		if host, port, ok := strings.CutLast(address, ":"); ok {
			addresses = append(addresses, net.JoinHostPort(strings.Trim(host, "[]"), port))
		}
	}
	return addresses
}
