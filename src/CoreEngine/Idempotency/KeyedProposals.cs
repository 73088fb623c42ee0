using System;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Loop;
using CoreEngine.Model;
using CoreEngine.Proposals;
using CoreEngine.Protocol.Sessions;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Idempotency;

/// <summary>Proposes commands with idempotency keys, in the form that the group's feature level allows.</summary>
internal static class KeyedProposals
{
    internal static ValueTask<Receipt> ProposeAsync(
        GroupRuntime group,
        ReadOnlySpan<byte> command,
        IdempotencyKey key,
        Memory<byte> reply,
        bool isReserved,
        CancellationToken token)
    {
        var identity = EntryIdentity.OfKey(key.High, key.Low, key.RetentionSeconds, key.RetentionEntries);
        int scale = group.Options.KeyScale ?? int.Max(KeyCapacity.DefaultScale, group.Sessions.GrownKeyScale);

        // Every release that can be a peer reads a scale up to the default at any level. If it waited for the level
        // KeyExpiry, a first burst could fill the smallest table.
        identity = group.Configuration.Level >= FeatureLevels.Releases
            ? identity.WithKeyScale(scale, prefersEarly: true)
            : identity.WithKeyScale(int.Min(scale, KeyCapacity.DefaultScale));
        var terms = new ProposalTerms(identity, IsReserved: isReserved);
        return group.Inbox.ProposeAsync(command, reply, terms, out _, token);
    }
}
