using System;
using System.Buffers;
using System.Buffers.Binary;
using System.Collections.Generic;
using System.IO;
using System.IO.Pipelines;
using System.Linq;
using System.Text.Json.Nodes;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Apply;
using CoreEngine.Typed.Codecs;

namespace CoreEngine.Typed;

/// <summary>Captures and restores an in-memory state.</summary>
/// <remarks>A snapshot is a tag, the state's length, the rejection digest and the state. TSM2 has the number of
/// migrations, the shape's length and the shape before the state. A JSON context could append the tag TSML, a length
/// and a list of the members that shared an array.</remarks>
internal sealed class StateSnapshots<TState>(ISerializer<TState> states)
{
    private const int HeaderBytes = 16;
    private const int ExtensionBytes = 8;
    private const int LinksHeaderBytes = 8;
    private const int ChunkBytes = 64 * 1024;

    /// <summary>Marks the format of a hash of the application's own bytes. It differs from that of equal JSON.
    /// </summary>
    private const int HashOfBytes = 0x80;

    private readonly ISerializer<TState> _serializer = states;
    private readonly IJsonFormat<TState>? _format = states as IJsonFormat<TState>;
    private int _lastBytes;

    internal Action<string>? Warn { get; init; }

    /// <inheritdoc cref="IReleasedMachine.HasRestoredOwnLayout"/>
    internal bool HasReadOwnLayout { get; private set; }

    private IStateJson? Json => _format?.ForState();

    /// <summary>A replicated class has its initial state only after its own constructor has run.</summary>
    internal void Prepare() => _ = Json;

    /// <summary>Null unless the state is a replicated class's.</summary>
    internal FieldSummary? HashFields(int migrations) =>
        Json?.HashFields() is { } fields ? fields with { Format = fields.Format ^ (uint)migrations } : null;

    /// <summary>An immutable state is serialized later, beside the commands that replace it.</summary>
    internal IComparableState Capture(TState state, ulong digest, ApplyRules rules = default, int migrations = 0)
    {
        object? frozen = Json is { } json ? json.Freeze(state) : Immutability.IsProven(state) ? state : null;
        return frozen is null
            ? Serialize(state, digest, rules, migrations)
            : new DeferredView(() => Serialize((TState)frozen, digest, rules, migrations));
    }

    internal async Task<(TState State, ulong Digest)> ReadAsync(
        PipeReader reader, IReadOnlyList<Func<JsonNode?, JsonNode?>> migrations, CancellationToken cancellationToken)
    {
        using Stream stream = reader.AsStream(leaveOpen: true);
        async Task<byte[]> NextAsync(int length)
        {
            byte[] bytes = new byte[length];
            await stream.ReadExactlyAsync(bytes, cancellationToken).ConfigureAwait(false);
            return bytes;
        }

        byte[] header = new byte[HeaderBytes];
        int read = await stream.ReadAtLeastAsync(header, HeaderBytes, false, cancellationToken).ConfigureAwait(false);
        if (read < HeaderBytes || header is not [(byte)'T', (byte)'S', (byte)'M', (byte)'1' or (byte)'2', ..])
        {
            throw new InvalidDataException(
                header.AsSpan().StartsWith(Rows.RowSnapshot.Tag)
                    ? "The snapshot has the rows of a transactional class. Remove Deterministic from [Replicated]."
                    : "The snapshot was written by another kind of state machine. Open the group with that one.");
        }

        byte[] more = new byte[ExtensionBytes];
        await stream.ReadExactlyAsync(header[3] == '1' ? default : more.AsMemory(), cancellationToken)
            .ConfigureAwait(false);
        int done = BinaryPrimitives.ReadInt32LittleEndian(more);
        if (done > migrations.Count || (done < migrations.Count && Json is null))
        {
            throw new InvalidDataException(
                $"The snapshot has had {done} state migrations, and this release has {migrations.Count}. "
                + (done > migrations.Count
                    ? "Run a release that has them all, and never remove one from StateMigrations."
                    : "StateMigrations needs a replicated class. Convert old state in your serializer instead."));
        }

        byte[] shape = await NextAsync(BinaryPrimitives.ReadInt32LittleEndian(more.AsSpan(4))).ConfigureAwait(false);
        byte[] state = await NextAsync(BinaryPrimitives.ReadInt32LittleEndian(header.AsSpan(4))).ConfigureAwait(false);
        HasReadOwnLayout = done == migrations.Count && Json?.IsOwn(shape) == true;
        bool hasLinks = await SkipLinksAsync(reader, stream, cancellationToken).ConfigureAwait(false);
        object? Restore(ReadOnlySpan<byte> json) => Json!.Restore(json, shape, [.. migrations.Skip(done)], hasLinks);
        if (hasLinks && Json is null)
        {
            throw new InvalidDataException(
                "The snapshot has members that share an array or a JSON node, which this serializer would separate. "
                + "Open it in a replicated class with RestoresCopies.");
        }

        ISerializer<TState> reading = _format?.With((_, _) => { }, Restore) ?? _serializer;
        return (reading.Deserialize(state), BinaryPrimitives.ReadUInt64LittleEndian(header.AsSpan(8)));
    }

    /// <summary>Leaves other bytes unread: a state machine that wraps this one may have appended them.</summary>
    private static async Task<bool> SkipLinksAsync(PipeReader reader, Stream stream, CancellationToken token)
    {
        ReadOnlySequence<byte> rest =
            (await reader.ReadAtLeastAsync(LinksHeaderBytes, token).ConfigureAwait(false)).Buffer;
        byte[] header = rest.Length < LinksHeaderBytes ? [] : rest.Slice(0, LinksHeaderBytes).ToArray();
        bool hasLinks = header.AsSpan().StartsWith("TSML"u8);
        reader.AdvanceTo(rest.GetPosition(hasLinks ? LinksHeaderBytes : 0));
        byte[] chunk = new byte[hasLinks ? ChunkBytes : 0];
        for (long left = hasLinks ? BinaryPrimitives.ReadUInt32LittleEndian(header.AsSpan(4)) : 0; left > 0;)
        {
            int length = (int)long.Min(left, ChunkBytes);
            int read = await stream.ReadAsync(chunk.AsMemory(0, length), token).ConfigureAwait(false);
            left -= read > 0 ? read : throw new InvalidDataException("The snapshot ends inside its links.");
        }

        return hasLinks;
    }

    private View Serialize(TState state, ulong digest, ApplyRules rules, int migrations)
    {
        // TSM1 cannot record migrations, so they would run again.
        bool isOld = migrations == 0 && (!rules.IsStrict || Json is null);
        var bytes = new StateBuffer((int)long.Min(_lastBytes * 9L / 8 + 256, Array.MaxLength));
        string? loss = null;
        bool isExact = rules.Secret is not null;
        (_format?.With((value, writer) => loss = Json!.Write(value, writer, isExact), _ => null) ?? _serializer)
            .Serialize(state, bytes);
        _lastBytes = bytes.Length;
        if (loss is not null)
        {
            // A comparison comes within minutes, but the first snapshot may take months.
            Warn?.Invoke($"cannot take a snapshot of this state: {loss}");
        }

        return new View(this, bytes.Finish(), digest, migrations, isOld, rules, loss);
    }

    private sealed class DeferredView(Func<View> serialize) : IComparableState
    {
        public ValueTask WriteAsync(PipeWriter writer, CancellationToken cancellationToken) =>
            serialize().WriteAsync(writer, cancellationToken);

        public StateSummary Hash(CancellationToken cancellationToken) => serialize().Hash(cancellationToken);
    }

    /// <param name="loss">What the JSON lacks. It fails the snapshot, but not a comparison.</param>
    private sealed class View(
        StateSnapshots<TState> owner, ReadOnlyMemory<byte> state, ulong digest, int migrations,
        bool isOld, ApplyRules rules, string? loss) : IComparableState
    {
        /// <summary>A group has a secret only once no member runs 0.6.0, and from one index on.</summary>
        private bool IsExact => rules.Secret is not null;

        public async ValueTask WriteAsync(PipeWriter writer, CancellationToken cancellationToken)
        {
            ReadOnlyMemory<byte> rest = loss is null ? ReadBack() : throw new InvalidDataException(loss);
            byte[] shape = isOld ? [] : owner.Json?.ShapeBytes(IsExact) ?? [];
            byte[] header = [.. isOld ? "TSM1"u8 : "TSM2"u8, .. new byte[HeaderBytes + ExtensionBytes - 4], .. shape];
            BinaryPrimitives.WriteInt32LittleEndian(header.AsSpan(4), rest.Length);
            BinaryPrimitives.WriteUInt64LittleEndian(header.AsSpan(8), digest);
            BinaryPrimitives.WriteInt32LittleEndian(header.AsSpan(HeaderBytes), migrations);
            BinaryPrimitives.WriteInt32LittleEndian(header.AsSpan(HeaderBytes + 4), shape.Length);
            writer.Write(header.AsSpan(0, isOld ? HeaderBytes : header.Length));
            while (!rest.IsEmpty)
            {
                int length = int.Min(rest.Length, ChunkBytes);
                _ = await writer.WriteAsync(rest[..length], cancellationToken).ConfigureAwait(false);
                rest = rest[length..];
            }
        }

        public StateSummary Hash(CancellationToken cancellationToken)
        {
            if (owner.Json is not { } json)
            {
                int format = migrations ^ HashOfBytes;
                return new(JsonTree.Hash(state.Span), state.Length, format, IsConclusive: false, IsOfBytes: true);
            }

            // What an outer format writes without the JSON, such as an outbox's backlog, is hashed as bytes.
            var tree = new JsonTree(cancellationToken: cancellationToken);
            ulong hash = 0;
            ISerializer<TState> hasher = owner._format!.With((_, _) => { }, bytes =>
            {
                hash = unchecked(hash + tree.Hash(bytes, json.Shape));
                return null;
            });
            var outer = new ArrayBufferWriter<byte>();
            hasher.Serialize(hasher.Deserialize(state.Span), outer);
            return new(
                JsonTree.Mix(hash, JsonTree.Hash(outer.WrittenSpan)), state.Length,
                migrations ^ (int)(json.FormatOf(IsExact, tree.IsUnsettled) >> 41 << 8),
                tree.IsConclusive && loss is null);
        }

        /// <summary>The log is trimmed after a snapshot, so whatever cannot be read back would be lost for good.
        /// </summary>
        private ReadOnlyMemory<byte> ReadBack()
        {
            int capacity = JsonTree.CapacityFor(state.Span);
            ISerializer<TState> serializer = owner._format?.With(
                (value, output) => owner.Json!.WriteSorted(value, output, capacity, IsExact), owner.Json!.ReadBack)
                ?? owner._serializer;
            TState copy = serializer.Deserialize(state.Span);
            if (owner.Json is not null && (isOld || !rules.NeedsEqualSnapshots))
            {
                return state;
            }

            var again = new ArrayBufferWriter<byte>(capacity);
            serializer.Serialize(copy, again);
            return owner.Json is not null || again.WrittenSpan.SequenceEqual(state.Span)
                ? again.WrittenMemory
                : throw new InvalidDataException(
                    $"{typeof(TState).Name} changes when it is serialized and read back. Make the serializer read all "
                    + "that it writes, and use collections that keep their order.");
        }
    }
}
