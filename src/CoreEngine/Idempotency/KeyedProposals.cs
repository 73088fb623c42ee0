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
    /// <summary>The leader raises the level within one round trip of seeing the table fill, and the proposer learns of
    /// it within the next.</summary>
    private const int Retries = 3;

    internal static ValueTask<Receipt> ProposeAsync(
        GroupRuntime group, ReadOnlySpan<byte> command, IdempotencyKey key, Memory<byte> reply, CancellationToken token)
    {
        ProposalTerms terms = TermsOf(group, key);
        return terms.Identity.KeyScale == 0 && group.Options is { Protocol.HasFeatureLevels: true, KeyScale: not 0 }
            ? ProposeWhileLevelRisesAsync(group, command.ToArray(), key, reply, token)
            : group.Inbox.ProposeAsync(command, reply, terms, out _, token);
    }

    /// <summary>A burst can fill the smallest table before the level rises. A refused entry has no effect, so it is
    /// proposed again.</summary>
    private static async ValueTask<Receipt> ProposeWhileLevelRisesAsync(
        GroupRuntime group, byte[] command, IdempotencyKey key, Memory<byte> reply, CancellationToken token)
    {
        for (int attempt = 0; ; attempt++)
        {
            ProposalTerms terms = TermsOf(group, key);
            Receipt receipt = await group.Inbox.ProposeAsync(command, reply, terms, out _, token).ConfigureAwait(false);
            if (receipt.Refusal.Code != RefusalCode.SessionsFull || terms.Identity.KeyScale > 0 || attempt == Retries)
            {
                return receipt;
            }
        }
    }

    private static ProposalTerms TermsOf(GroupRuntime group, IdempotencyKey key)
    {
        var identity = EntryIdentity.OfKey(key.High, key.Low, key.RetentionSeconds, key.RetentionEntries);
        int scale = group.Options.KeyScale ?? int.Max(KeyCapacity.DefaultScale, group.Sessions.GrownKeyScale);
        return new ProposalTerms(group.Configuration.Level switch
        {
            >= FeatureLevels.Releases => identity.WithKeyScale(scale, prefersEarly: true),
            FeatureLevels.KeyExpiry => identity.WithKeyScale(int.Min(scale, KeyCapacity.DefaultScale)),
            _ => identity,
        });
    }
}
