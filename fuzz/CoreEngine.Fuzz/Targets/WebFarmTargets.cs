using System;
using System.Buffers;
using System.Linq;
using CoreEngine.Hosting.Caching;
using CoreEngine.Hosting.RateLimits;
using CoreEngine.Hosting.SignalR;
using CoreEngine.Model;

namespace CoreEngine.Fuzz.Targets;

/// <summary>A hybrid cache's value, a batch of the SignalR backplane, and a command of the rate limits.</summary>
internal static class WebFarmTargets
{
    internal static Target[] All { get; } =
    [
        new("hybrid-value", DecodeValue, [Encode(new(7, ["a", "tag"], false)), Encode(new(0, [], true))]),
        new(
            "hub-envelopes",
            DecodeEnvelopes,
            [Envelope, [.. EnvelopeParts.Split(Envelope, id: 1, partBytes: 10).SelectMany(static it => it)]]),
        new("rate-limit-command", ApplyRequests, [new BucketRule(1, 10, 2, 1000).Encode([(1, 6), (1, 6), (2, 0)])]),
    ];

    private static byte[] Envelope =>
        new HubEnvelope(HubAction.SendToGroups, "Hub", ["a", "b"], ["c"], [new("json", new byte[3])]).Encode();

    private static byte[] Encode(HybridValue header)
    {
        var bytes = new ArrayBufferWriter<byte>();
        header.Write(bytes);
        return bytes.WrittenSpan.ToArray();
    }

    private static bool DecodeValue(ReadOnlySpan<byte> bytes)
    {
        bool isValid = HybridValue.TryRead(bytes, out HybridValue header, out int length);
        Invariant.Holds(!isValid || bytes[..length].SequenceEqual(Encode(header)));
        return isValid;
    }

    private static bool DecodeEnvelopes(ReadOnlySpan<byte> bytes)
    {
        if (bytes.Length > HubEnvelope.BytesMax || HubEnvelope.ReadAll(bytes) is not { } envelopes)
        {
            return false;
        }

        foreach (byte[] encoded in envelopes.Select(static it => it.Encode()))
        {
            Invariant.Holds(HubEnvelope.ReadAll(encoded)!.Single().Encode().SequenceEqual(encoded));
        }

        var parts = new EnvelopeParts();
        foreach (HubEnvelope next in envelopes)
        {
            bool isTaken = parts.TryJoin(next, out HubEnvelope? whole);
            Invariant.Holds(next.Action == HubAction.Part || (isTaken && whole == next));
        }

        return true;
    }

    private static bool ApplyRequests(ReadOnlySpan<byte> bytes)
    {
        var machine = new BucketMachine();
        bool isValid = BucketRule.TryRead(bytes, out BucketRule rule, out int requests);
        foreach (long time in (long[])[1, 5000, 1L << 47])
        {
            Invariant.Holds(machine.Apply(bytes, time).Length == (isValid ? requests * sizeof(long) : 0));
            Invariant.Holds(machine.Table.Capture().All(it => it.Value.Tokens >= 0 && it.Value.Tokens < rule.Limit));
        }

        return isValid;
    }
}
