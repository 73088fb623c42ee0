using CoreEngine.Model;
using CoreEngine.Model.Certificates;

namespace CoreEngine.Reads;

/// <summary>Bounds the age of this replica's state, using read indexes that a quorum has confirmed.</summary>
/// <remarks>
/// A read index covers everything committed before it was requested, so age counts from the request, on the local clock
/// plus its maximum error. A pending index is kept until it is applied even if newer ones arrive; otherwise a replica
/// that applies slowly would never know its age.
/// </remarks>
internal sealed class FreshnessTracker(ClockBound clock)
{
    private Point _covered;
    private Point _pending;
    private Point _next;

    /// <summary>Records a confirmed read index and the local time at which it was requested.</summary>
    internal void Record(in ReadCertificate proof, long requestedNs)
    {
        var point = new Point(proof, requestedNs);
        if (!_pending.Proof.IsValid)
        {
            _pending = point;
        }
        else if (requestedNs > _next.RequestedNs)
        {
            _next = point;
        }
    }

    /// <summary>Finds the newest read index that has been applied. Returns false if there is none.</summary>
    internal bool TryFind(ulong applied, out ReadCertificate proof, out long requestedNs)
    {
        while (_pending.Proof.IsValid && _pending.Proof.Index <= applied)
        {
            _covered = _pending.RequestedNs >= _covered.RequestedNs || !_covered.Proof.IsValid ? _pending : _covered;
            _pending = _next;
            _next = default;
        }

        proof = _covered.Proof;
        requestedNs = _covered.RequestedNs;
        return proof.IsValid;
    }

    /// <summary>An upper bound on the real time elapsed since a reading of the local clock.</summary>
    internal long AgeNs(long sinceNs, long nowNs) => clock.ElapsedMax(nowNs - sinceNs);

    private readonly record struct Point(ReadCertificate Proof, long RequestedNs);
}
