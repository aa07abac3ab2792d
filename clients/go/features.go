// Keeps a request away from the nodes that do not know it. Their refusal would end a subscription, or a repeated
// pop whose element is already taken.

package envelopedb

import (
	"math/rand/v2"
	"slices"

	"envelopedb.example/envelopedb/internal/pb"
)

const (
	featureCollections   = "collections"
	featureSubscriptions = "subscriptions"
)

// featureOf returns the feature that the request needs, or "".
func featureOf(request *pb.Request) string {
	isEdit := func(o *pb.Operation) bool { return o.GetEdit() != nil }
	switch {
	case request.GetSubscribe() != nil:
		return featureSubscriptions
	case request.GetCommand().GetWaitMs() > 0,
		request.GetOperation().GetRevision() != nil,
		slices.ContainsFunc(request.GetTransaction().GetSuccess(), isEdit):
		return featureCollections
	}
	return ""
}

// pickFor is like pick, among the nodes that know the request. If none of them is connected, it dials all nodes
// and returns a retryable error.
func (p *pool) pickFor(b budget, request *pb.Request, key []byte, failed *conn) (*conn, *Error) {
	c, err := p.pick(b, key, failed)
	feature := featureOf(request)
	lacks := func(c *conn) bool { return feature != "" && !slices.Contains(c.features, feature) }
	if err != nil || !lacks(c) {
		return c, err
	}
	if able := slices.DeleteFunc(slices.Clone(p.routes.Load().open), lacks); len(able) > 0 {
		return able[rand.IntN(len(able))], nil
	}
	p.dialAll()
	err = newError(ErrProtocol, "no connected node has the feature '%s': upgrade the nodes", feature)
	err.retryable = true
	return nil, err
}
