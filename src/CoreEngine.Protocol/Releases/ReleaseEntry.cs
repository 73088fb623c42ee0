using System;
using System.Buffers.Binary;
using CoreEngine.Model;
using CoreEngine.Protocol.Checkpoints;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Protocol.Releases;

/// <summary>What a log entry asks of the <see cref="ReleaseLedger"/>.</summary>
internal enum ReleaseAction : byte
{
    /// <summary>A replica has started. Body: its <see cref="Release"/>. Value: 1 if it has paused.</summary>
    Announce,

    /// <summary>Enters strict mode. Value: 1 if the group already has data.</summary>
    Activate,

    /// <summary>Raises the application version to the value. Basis: the index of the last such entry.</summary>
    Raise,

    /// <summary>Every replica hashes its state here. Basis: the index of the last such entry.</summary>
    Compare,

    /// <summary>Body: a <see cref="StateReport"/>. Basis: the comparison's index. Value: the member count.</summary>
    Report,

    /// <summary>A paused replica needs a snapshot that includes the basis.</summary>
    Rebuild,

    /// <summary>HotStuff snapshots differed, so the next ones omit the replies that older releases gave.</summary>
    OmitReplies,

    /// <summary>HotStuff snapshots differed, so the next ones sort dictionaries and sets.</summary>
    Sort,

    /// <summary>Body: the group's secret, from which commands derive their random values.</summary>
    SetSecret,

    /// <summary>Ends the skip that began at the basis. Body: the name of the alarm that was there, or none.</summary>
    EndSkip,

    /// <summary>No member runs a release whose alarm was skipped at the basis, so that alarm may run again.</summary>
    ResumeAlarm,

    /// <summary>Body: the outcomes of a batch that a replica holds back. Basis: the index of the first.</summary>
    Confirm,

    /// <summary>The same for outcomes that it may have acknowledged.</summary>
    Testify,
}

/// <summary>The payload of session control 7. Builds that do not know it ignore it.</summary>
internal sealed record ReleaseEntry(ReleaseAction Action, uint Replica, ulong Basis = 0, int Value = 0)
{
    internal const int SecretBytes = 32;

    internal static readonly EntryIdentity Identity = EntryIdentity.OfControl(SessionControl.Release, 0, 0);

    internal Release? Release { get; init; }

    internal StateReport? Report { get; init; }

    internal byte[]? Secret { get; init; }

    internal byte[]? Alarm { get; init; }

    internal ReadOnlyMemory<CommandOutcome> Outcomes { get; init; }

    /// <summary>Whether a record is such an entry, valid or not.</summary>
    internal static bool IsIn(ReadOnlySpan<byte> record, out Entry entry)
    {
        RecordHeader header = RecordHeader.Read(record);
        entry = default;
        return ((EntryFlags)header.Flags & EntryFlags.Key) == EntryFlags.SessionControl
            && EntryCodec.TryRead(header, record, out entry) && entry.Identity == Identity;
    }

    /// <param name="arena">Holds the outcomes. Without one, they are allocated.</param>
    /// <returns>Null if the payload is malformed.</returns>
    internal static ReleaseEntry? Read(ReadOnlySpan<byte> payload, OutcomeArena? arena = null)
    {
        var reader = new FieldReader(payload);
        var action = (ReleaseAction)reader.Number((ulong)ReleaseAction.Testify);
        var entry = new ReleaseEntry(
            action, (uint)reader.Number(uint.MaxValue), reader.Number(), (int)reader.Number(int.MaxValue))
        {
            Release = action == ReleaseAction.Announce ? Release.Read(ref reader, hasRows: null) : null,
            Report = action == ReleaseAction.Report ? StateReport.Read(ref reader) : null,
            Secret = action == ReleaseAction.SetSecret ? reader.Fixed(SecretBytes).ToArray() : null,
            Alarm = action == ReleaseAction.EndSkip ? reader.Bytes(SkipLedger.AlarmBytesMax).ToArray() : null,
            Outcomes = action >= ReleaseAction.Confirm ? ReadOutcomes(ref reader, arena ?? new()) : default,
        };
        return reader.IsComplete && (entry.Outcomes.IsEmpty || entry.Basis <= long.MaxValue) ? entry : null;
    }

    /// <param name="target">A buffer to overwrite.</param>
    internal ReadOnlySpan<byte> ToBytes(ByteBuffer? target = null)
    {
        target ??= new();
        target.Clear();
        target.Varint((ulong)Action);
        target.Varint(Replica);
        target.Varint(Basis);
        target.Varint((ulong)Value);
        Release?.Write(target, hasRows: Release.Rows is not []);
        Report?.Write(target);
        target.Raw(Secret);
        if (Action == ReleaseAction.EndSkip)
        {
            target.Bytes(Alarm);
        }

        if (Action >= ReleaseAction.Confirm)
        {
            target.Varint((ulong)Outcomes.Length);
            target.Raw(CommandOutcome.BytesOf(Outcomes.Span));
        }

        return target.Written;
    }

    private static Memory<CommandOutcome> ReadOutcomes(ref FieldReader reader, OutcomeArena arena)
    {
        ReadOnlySpan<byte> bytes = reader.Fixed((int)reader.Number(CommandOutcome.Window) * CommandOutcome.Bytes);
        Memory<CommandOutcome> outcomes = arena.Take(bytes.Length / CommandOutcome.Bytes);
        CommandOutcome.Read(bytes, outcomes.Span);
        return outcomes;
    }
}

/// <summary>The release of the application that a replica runs.</summary>
/// <param name="BootId">Lets the replica recognize the announcement of its current start.</param>
/// <param name="Version">The highest application version that the group may enter.</param>
/// <param name="Build">Differs if the state machine's code may differ.</param>
/// <param name="Shape">The members and kinds of command that it reads. Empty if unknown.</param>
internal sealed record Release(uint BootId, int Version, ulong Build, byte[] Shape)
{
    internal const int ShapeBytesMax = 128 * 1024;
    internal const int RowsBytesMax = 2 * ShapeBytesMax;

    /// <summary>The upper half of <see cref="Build"/> after 0.3.0, which has a hash there. That release ignores an
    /// announcement with another field, but keeps this one in its ledger and snapshots.</summary>
    private const ulong EngineTag = 0xCE51_0004;

    /// <summary>Twelve bits of <see cref="Build"/> and twelve of <see cref="BootId"/>, where 0.6.0 has random ones.
    /// HotStuff has no feature levels, and a new field would make snapshots differ from that release's.</summary>
    private const uint SecretsMark = 0xCE8;
    private const uint MarkMask = 0xFFF;

    /// <summary>The tables and shapes of a transactional class. Empty for any other, and below
    /// <see cref="FeatureLevels.Secrets"/>, where a member might ignore the announcement.</summary>
    internal byte[] Rows { get; init; } = [];

    /// <summary>In place of <see cref="Rows"/>: the replica cannot apply the log, and limits no write.</summary>
    internal static ReadOnlySpan<byte> Paused => [0];

    internal bool IsTagged => Build >> 32 == EngineTag;

    /// <summary>HotStuff: the replica supports what <see cref="FeatureLevels.Secrets"/> adds.</summary>
    internal bool SupportsSecrets =>
        IsTagged && (Build & MarkMask) == SecretsMark && (BootId & MarkMask) == SecretsMark;

    internal static ulong Tag(ulong hash) => (EngineTag << 32) | (hash & uint.MaxValue);

    /// <param name="hasRows">Null if the release ends the bytes, which then show it.</param>
    internal static Release Read(ref FieldReader reader, bool? hasRows) => new(
        (uint)reader.Number(uint.MaxValue),
        (int)reader.Number(int.MaxValue),
        BinaryPrimitives.ReadUInt64LittleEndian(reader.Fixed(sizeof(ulong))),
        reader.Bytes(ShapeBytesMax).ToArray())
    {
        Rows = hasRows ?? !reader.IsComplete ? reader.Bytes(RowsBytesMax).ToArray() : [],
    };

    internal Release WithSecrets() =>
        this with { BootId = (BootId & ~MarkMask) | SecretsMark, Build = (Build & ~(ulong)MarkMask) | SecretsMark };

    internal void Write(ByteBuffer target, bool hasRows)
    {
        target.Varint(BootId);
        target.Varint((ulong)Version);
        BinaryPrimitives.WriteUInt64LittleEndian(target.Take(sizeof(ulong)), Build);
        target.Bytes(Shape);
        if (hasRows)
        {
            target.Bytes(Rows);
        }
    }
}

/// <summary>A replica's state at a comparison.</summary>
/// <param name="Digest">The state machine's own digest and that of the session table.</param>
/// <param name="Format">Only hashes of one format are comparable. 0 means that there is no hash.</param>
/// <param name="Hash">The hash of the whole state.</param>
/// <param name="IsConclusive">False if equal states may have different hashes, or for an unconfirmed copy.</param>
internal sealed record StateReport(ulong Digest, int Format, ulong Hash, bool IsConclusive)
{
    internal static StateReport Read(ref FieldReader reader) =>
        new(reader.Number(), (int)reader.Number(int.MaxValue), reader.Number(), reader.Flag());

    internal bool DiffersFrom(StateReport other) =>
        Digest != other.Digest || (Format == other.Format && Hash != other.Hash);

    internal void Write(ByteBuffer target)
    {
        target.Varint(Digest);
        target.Varint((ulong)Format);
        target.Varint(Hash);
        target.Varint(IsConclusive ? 1UL : 0);
    }
}
