using System;
using System.Diagnostics.CodeAnalysis;
using System.Globalization;
using CoreEngine.Apply;
using CoreEngine.Protocol.Sessions;
using CoreEngine.Typed.Codecs;

namespace CoreEngine.Typed;

/// <summary>What the engine needs from a typed state machine to keep it equal across releases.</summary>
internal interface IReleasedMachine : ITypedMachine
{
    /// <summary>The version that this release declares.</summary>
    int Version { get; }

    /// <summary>The model of a replicated class, or null for any other state machine.</summary>
    object? Methods { get; }

    /// <summary>The command that was being applied when the state machine threw, if it was.</summary>
    CommandContext? Failed { get; }

    /// <summary>It has restored a snapshot whose JSON had this release's members and migrations.</summary>
    bool HasRestoredOwnLayout { get; }

    /// <summary>What an open, a batch or a restore waits for, with the remedy, if that is known. Thread-safe.</summary>
    string? Wait { get; }

    /// <summary>Receives the outcome of each command. Set before the first; null if nothing is compared.</summary>
    RecentOutcomes? Outcomes { get; set; }

    /// <summary>On the thread that opens the group. Throws if this release contradicts the stored data.</summary>
    void VerifyRelease();

    /// <summary>Keeps two groups from drawing the same random values for entries of the same time and index.</summary>
    void SeedRandom(ulong groupId);

    /// <summary>Joins the state machine to its group, before any other call.</summary>
    CommandGate Attach(Action<string> warn, Predicate<CommandContext> skips, int waitingMax);

    /// <summary>On the state machine's thread. Null if the application supplies its own snapshots.</summary>
    IComparableState? CaptureComparable();

    /// <summary>On the state machine's thread. Null unless it is a replicated class in memory.</summary>
    FieldSummary? HashFields();

    /// <summary>On the state machine's thread, for one that keeps its state in memory.</summary>
    void Raise(in VersionRise rise);
}

/// <summary>The alarms of a replicated class, for skipping one that fails.</summary>
internal interface IAlarms
{
    /// <summary>The names of those whose commands are rejected without being run; null if none.</summary>
    string[]? Suspended { get; set; }

    /// <returns>The name of the alarm that a command calls, or null. It runs none of the command's code.</returns>
    string? Find(ReadOnlySpan<byte> command);
}

/// <summary>Names an entry in <see cref="GroupOptions.SkipCommands"/>. The check digits keep a typing error, or a
/// setting that outlives its cluster, from skipping an acknowledged command.</summary>
internal static class SkipToken
{
    internal static string Of(ulong index, ulong stamp) =>
        $"{index}-{unchecked((uint)StateHash.Of(index, stamp, 0, 0, 0)):x8}";

    /// <summary>Names the entry together with the commands that wait behind it.</summary>
    internal static string OfRest(ulong index, ulong stamp) =>
        $"{index}-{unchecked((uint)StateHash.Of(index, stamp, 1, 0, 0)):x8}";

    /// <returns>0 if the text is not a token.</returns>
    internal static ulong IndexOf(string? token) => token?.Split('-') is [var index, { Length: 8 }]
        && ulong.TryParse(index, NumberStyles.None, CultureInfo.InvariantCulture, out ulong value) ? value : 0;
}

/// <summary>This release cannot take a command as its proposer did, so the replica pauses.</summary>
[SuppressMessage("Design", "CA1032", Justification = "only the engine creates it")]
[SuppressMessage("Design", "CA1064", Justification = "only the engine catches it")]
internal sealed class UnreadableCommandException(string message, Exception? cause = null) : Exception(message, cause)
{
    /// <summary>The message says what to do, and skipping the command is not among that.</summary>
    internal bool HasRemedy { get; init; }
}
