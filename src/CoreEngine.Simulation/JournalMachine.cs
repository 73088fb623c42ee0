using System.Buffers.Binary;
using System.Collections.Generic;
using System.IO.Pipelines;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Model;
using CoreEngine.Simulation.Faults;
using CoreEngine.Simulation.Hosting;

namespace CoreEngine.Simulation;

/// <summary>
/// A state machine that records every command and its index, so that checkers can compare replicas.
/// </summary>
/// <remarks>Commands are eight bytes; the reply is how many were applied before.</remarks>
internal sealed class JournalMachine : IKeyedMachine
{
    /// <summary>Values with these upper 32 bits get a reply that exceeds the limit.</summary>
    internal const ulong OversizedValues = 0xB16_0000_0000;

    private readonly List<(ulong Index, ulong Value)> _entries = [];
    private ulong _digest;

    /// <summary>Every command applied, in order.</summary>
    public IReadOnlyList<(ulong Index, ulong Value)> Entries => _entries;

    /// <inheritdoc/>
    public bool InlineSafe { get; init; } = true;

    /// <inheritdoc/>
    public ulong StateDigest =>
        Flaw ^ (Hosted is null ? _digest : unchecked((_digest * 31) + Hosted.Digest));

    internal int Count => _entries.Count;

    /// <summary>How many entries a monitor has compared with other replicas.</summary>
    internal int Compared { get; set; }

    /// <summary>The wrapped user state machine; null if there is none.</summary>
    internal HostedMachine? Hosted { get; private init; }

    /// <summary>When not 0, applying this value throws, to simulate an application bug.</summary>
    public ulong ThrowsAt { get; init; }

    /// <summary>When not 0, this value is acknowledged but dropped, to test the checkers.</summary>
    internal ulong Forgets { get; init; }

    /// <summary>When not 0, the state diverges at this index, to simulate an application bug.</summary>
    internal ulong DivergesAt { get; init; }

    /// <summary>Selects the divergence. State machines with different values differ from each other.</summary>
    internal ulong DivergesBy { get; init; } = 1;

    /// <summary>Creates a journal that wraps a user's state machine.</summary>
    internal static JournalMachine Before(HostedMachine hosted) =>
        new() { Hosted = hosted, InlineSafe = hosted.Machine.InlineSafe };

    /// <inheritdoc/>
    /// <remarks>A command's value is its key.</remarks>
    public bool MayTouch(System.ReadOnlySpan<byte> command, ulong key) =>
        command.Length < 8 || BinaryPrimitives.ReadUInt64LittleEndian(command) == key;

    /// <inheritdoc/>
    public void Apply(in CommittedBatch batch, ref ReplyWriter replies)
    {
        System.Span<byte> reply = stackalloc byte[8];
        foreach (CommittedEntry entry in batch)
        {
            ulong value = BinaryPrimitives.ReadUInt64LittleEndian(entry.Command);
            if (value == ThrowsAt && ThrowsAt != 0)
            {
                throw new System.InvalidOperationException($"value {value} triggers an injected failure");
            }

            if (Hosted is null)
            {
                BinaryPrimitives.WriteInt64LittleEndian(reply, _entries.Count);
                replies.Reply(entry, value >> 32 == OversizedValues >> 32 ? new byte[Limits.ReplyBytesMax + 1] : reply);
            }

            if (value == Forgets && Forgets != 0)
            {
                continue;
            }

            _entries.Add((entry.Index, value));
            _digest = unchecked(((_digest ^ value ^ entry.Stamp) * 0x100000001B3) + entry.Index + (entry.Term << 48));
        }

        Hosted?.Apply(batch, ref replies);
    }

    private ulong Flaw =>
        DivergesAt != 0 && _entries.Count > 0 && _entries[^1].Index >= DivergesAt ? DivergesBy : 0;

    /// <summary>When true the machine has no snapshots.</summary>
    internal bool HasNoSnapshots { get; init; }

    /// <summary>Zero bytes appended to each snapshot to simulate a large state. Not for wrapped machines.</summary>
    internal int PaddingBytes { get; init; }

    /// <summary>How the next snapshot fails; null if it does not.</summary>
    internal ApplicationMistake? NextSnapshotMistake { get; set; }

    /// <summary>How the latest snapshot failed; null if it did not.</summary>
    internal ApplicationMistake? LastSnapshotMistake { get; private set; }

    /// <summary>Whether a restore completes its reader, as disposing a stream around it does.</summary>
    internal bool CompletesReader { get; set; }

    /// <inheritdoc/>
    /// <remarks>The journal only grows, so the view is its length. A wrapped state machine is captured with
    /// it.</remarks>
    public ISnapshot? Capture()
    {
        (LastSnapshotMistake, NextSnapshotMistake) = (NextSnapshotMistake, null);
        if (LastSnapshotMistake == ApplicationMistake.CaptureThrows)
        {
            throw new System.InvalidOperationException("injected capture failure");
        }

        bool fails = LastSnapshotMistake == ApplicationMistake.HalfSnapshot;
        ISnapshot? hosted = Hosted?.Machine.Capture();
        return HasNoSnapshots || (Hosted is not null && hosted is null)
            ? null
            : new JournalSnapshot(_entries, _entries.Count, _digest, hosted)
            {
                FailsHalfway = fails,
                PaddingBytes = PaddingBytes,
            };
    }

    /// <inheritdoc/>
    public async ValueTask RestoreAsync(PipeReader reader, CancellationToken cancellationToken)
    {
        (List<(ulong Index, ulong Value)> entries, ulong digest) =
            await JournalSnapshot.ReadAsync(reader, cancellationToken).ConfigureAwait(false);
        if (PaddingBytes > 0)
        {
            await reader.CopyToAsync(System.IO.Stream.Null, cancellationToken).ConfigureAwait(false);
        }

        _entries.Clear();
        _entries.AddRange(entries);
        _digest = digest;
        if (Hosted is not null)
        {
            await Hosted.Machine.RestoreAsync(reader, cancellationToken).ConfigureAwait(false);
        }

        if (CompletesReader)
        {
            await reader.CompleteAsync().ConfigureAwait(false);
        }
    }
}
