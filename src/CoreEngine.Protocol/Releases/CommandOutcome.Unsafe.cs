using System;
using System.Runtime.InteropServices;

namespace CoreEngine.Protocol.Releases;

/// <summary>A hash, and the format of what was hashed. Only hashes of one format are comparable. Format 0 has none.
/// </summary>
[StructLayout(LayoutKind.Sequential)]
internal readonly record struct Fingerprint(uint Format, uint Hash)
{
    private const uint WholeState = 2;

    /// <summary>Stands for the reply of a rejected command, whose wording a release may change.</summary>
    internal static Fingerprint Rejection => new(2, 0);

    internal bool IsWholeState => (Format & WholeState) != 0;

    internal ulong Bits => ((ulong)Format << 32) | Hash;

    /// <summary>Its format is odd, so it is neither none nor a rejection.</summary>
    internal static Fingerprint Of(ulong format, ulong hash) => unchecked(new((uint)format | 1, (uint)hash));

    /// <param name="isWhole">It covers all of the state.</param>
    internal static Fingerprint OfState(ulong format, ulong hash, bool isWhole) =>
        Of((format << 2) | (isWhole ? WholeState : 0), hash);

    internal bool DiffersFrom(Fingerprint other) => Format == other.Format && Hash != other.Hash;
}

/// <summary>What a command gave on one replica. The default says nothing.</summary>
/// <param name="Seal">Ties the other fields to one log entry, so that a stale or torn outcome matches no other.</param>
/// <param name="State">Of the state's small fields after the command, if they were hashed.</param>
[StructLayout(LayoutKind.Sequential)]
internal readonly record struct CommandOutcome(ulong Seal, Fingerprint Reply, Fingerprint State)
{
    internal const int Bytes = 24;

    /// <summary>A replica keeps the outcomes of this many entries.</summary>
    internal const int Window = 2048;

    internal bool IsRejection => Reply == Fingerprint.Rejection;

    private ulong Entry => Seal ^ Mix(Reply.Bits, State.Bits);

    internal static CommandOutcome Of(ulong index, ulong stamp, Fingerprint reply, Fingerprint state) =>
        new(Mix(index, stamp) ^ Mix(reply.Bits, state.Bits), reply, state);

    internal static ReadOnlySpan<byte> BytesOf(ReadOnlySpan<CommandOutcome> outcomes) =>
        MemoryMarshal.AsBytes(outcomes);

    internal static CommandOutcome[] ReadAll(ReadOnlySpan<byte> bytes)
    {
        var outcomes = new CommandOutcome[bytes.Length / Bytes];
        Read(bytes, outcomes);
        return outcomes;
    }

    internal static void Read(ReadOnlySpan<byte> bytes, Span<CommandOutcome> outcomes) =>
        bytes.CopyTo(MemoryMarshal.AsBytes(outcomes));

    internal bool IsOf(ulong index, ulong stamp) => Entry == Mix(index, stamp);

    internal bool HasEntryOf(CommandOutcome other) => this != default && Entry == other.Entry;

    /// <summary>Equal whole states outweigh the replies, which may then be worded differently.</summary>
    internal bool DiffersFrom(CommandOutcome other) => this != other && Entry == other.Entry
        && (IsRejection != other.IsRejection
            || State.DiffersFrom(other.State)
            || (Reply.DiffersFrom(other.Reply) && !(State.IsWholeState && State == other.State)));

    private static ulong Mix(ulong left, ulong right)
    {
        unchecked
        {
            ulong mixed = (left + 1) * 0x9E3779B97F4A7C15;
            mixed = (mixed ^ (mixed >> 32) ^ right) * 0xBF58476D1CE4E5B9;
            return mixed ^ (mixed >> 29);
        }
    }
}
