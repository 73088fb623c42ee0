using System;
using CoreEngine.Model;
using CoreEngine.Recipes.Outbox;

namespace CoreEngine.Fuzz.Targets;

/// <summary>The items of an outbox group's feed: an application's command, or one of the outbox's own.</summary>
internal static class OutboxFeedTarget
{
    internal static Target Target { get; } = new(
        "outbox-feed",
        Decode,
        [[.. Prefix, 0, 100, 100, 1, 1, .. "{}"u8], [.. Prefix, 0, 0x80, 1, 0x80, 0x80, 1, 2, 3]]);

    private static ReadOnlySpan<byte> Prefix => "\u0001outbox"u8;

    private static bool Decode(ReadOnlySpan<byte> bytes)
    {
        bool isCommand = OutboxFeed.TryGetCommand(bytes.ToArray(), out ReadOnlyMemory<byte> command);
        Invariant.Holds(isCommand ? bytes.StartsWith(Prefix) && bytes.EndsWith(command.Span) : command.IsEmpty);
        return isCommand;
    }
}
