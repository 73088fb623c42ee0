using System;
using CoreEngine.Protocol.Releases;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Releases;

/// <summary>Which entries a replica votes for and accepts, when its peers may be faulty.</summary>
internal sealed partial class GroupReleases
{
    /// <summary>HotStuff: a committed entry can make replicas pause, so it needs the votes of a quorum that would not.
    /// </summary>
    /// <remarks>A replica that has paused already cannot tell, and leaves the check to the other voters.</remarks>
    /// <param name="payload">The identity that <paramref name="kind"/> calls for, then the command.</param>
    internal bool MayVoteFor(EntryFlags kind, ReadOnlySpan<byte> payload)
    {
        ReadOnlySpan<byte> body = payload[EntryIdentity.BytesOf(kind)..];
        return kind != EntryFlags.SessionControl
            ? _group.Pause is not null || Gate.CanRead(body)
            : EntryIdentity.Read(kind, payload) != ReleaseEntry.Identity
                || ReleaseEntry.Read(body) is not { Action: ReleaseAction.Raise } raise
                || raise.Value <= _negotiation.Version;
    }

    /// <summary>A HotStuff member may speak for another only to retire it. Unlike the configuration, the signers are
    /// the same on all replicas when an entry is applied.</summary>
    private bool MayAnyonePropose(ReleaseEntry entry) => _group.Options.Protocol.TrustsPeers
        || (_ledger.FindRetirement(_runtime.Snapshots.Signed!.Signers) is { } due
            && due.ToBytes().SequenceEqual(entry.ToBytes()));

    /// <summary>A faulty HotStuff member must not set a secret that an honest one would ignore.</summary>
    private bool AcceptsSecret() =>
        _group.Options.Protocol.TrustsPeers || _ledger.SupportsSecrets(_runtime.Snapshots.Signed!.Signers);

    private bool Counts(ReleaseEntry entry, uint proposer) => _ledger.Accepts(entry)
        && (entry.Action != ReleaseAction.SetSecret || AcceptsSecret())
        && (entry.Replica == proposer || MayAnyonePropose(entry));
}
