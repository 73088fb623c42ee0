using System;
using System.Buffers.Text;
using System.Text;
using CoreEngine.Model;
using CoreEngine.Model.Guarantees;

namespace CoreEngine.Fuzz.Targets;

/// <summary>The CoreEngine-Token header. Each input is tried as text, as the bytes of one token, and as two.</summary>
internal static class ContextTarget
{
    private static readonly ClusterId Cluster = new(1, 2);

    internal static Target Target { get; } = new("context", Parse, Seeds()) { InputBytesMax = 2048 };

    private static bool Parse(ReadOnlySpan<byte> bytes)
    {
        int second = bytes.Length / 2;
        bool isText = Check(Encoding.Latin1.GetString(bytes));
        bool isOne = Check(Base64Url.EncodeToString(bytes));
        bool isTwo = Check($"{Base64Url.EncodeToString(bytes[..second])}.{Base64Url.EncodeToString(bytes[second..])}");
        return isText || isOne || isTwo;
    }

    /// <summary>Accepted text gives a token that fits, parses to itself and claims no guarantee.</summary>
    private static bool Check(string text)
    {
        var context = new ConsistencyContext(Cluster);
        var again = new ConsistencyContext(Cluster);
        bool isAccepted = context.TryJoin(text);
        string token = context.ToString();
        Invariant.Holds(isAccepted || token == again.ToString());
        Invariant.Holds(context.Guarantee == Guarantee.Bottom);
        Invariant.Holds(again.TryJoin(token));
        Invariant.Holds(again.ToString() == token);
        Invariant.Holds(again.TryJoin(token));
        Invariant.Holds(again.ToString() == token);
        return isAccepted;
    }

    private static byte[][] Seeds()
    {
        byte[] first = Base64Url.DecodeFromChars(Seed(groups: 1, actor: 1));
        byte[] second = Base64Url.DecodeFromChars(Seed(groups: 1, actor: 2));
        string joined = $"{Seed(groups: 2, actor: 60_000)}.{Seed(groups: 17, actor: 3)}";
        return [first, [.. first, .. second], Encoding.Latin1.GetBytes(joined)];
    }

    private static string Seed(uint groups, int actor)
    {
        var context = new ConsistencyContext(Cluster);
        context.ObserveStore(new SessionToken(9, 0, 1UL << 50, 1UL << 60), default);
        context.Observe(new DocumentToken(7, new Dot(actor, 5)) { History = 1UL << 34 }, default);
        for (uint group = 1; group <= groups; group++)
        {
            context.Observe(new SessionToken(group, 1, 1UL << 50, 300), default);
        }

        return context.ToString();
    }
}
