using System;
using System.Buffers;
using System.Collections.Generic;
using System.IO.Pipelines;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Members.Standings;
using CoreEngine.Protocol.Crdt.Control;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Documents;

/// <summary>The control group's state machine, which local documents also read directly.</summary>
/// <remarks>Runs on the thread of the control group's shard.</remarks>
internal sealed class ControlMachine : IStateMachine
{
    /// <inheritdoc/>
    public bool InlineSafe => true;

    /// <summary>Its changes count in their documents.</summary>
    public long? MemoryBytes => 0;

    /// <inheritdoc/>
    public ulong StateDigest => State.Digest;

    internal ControlState State { get; private set; } = new();

    /// <summary>Null where the replica has no directory to be retired from, as in most simulations.</summary>
    internal ReplicaStanding? Standing { get; init; }

    /// <summary>The index of the last command in the restored snapshot; 0 if none was restored.</summary>
    internal ulong RestoredIndex { get; private set; }

    /// <summary>Held to change <see cref="State"/>, and to read it on another thread.</summary>
    internal Lock Gate { get; } = new();

    /// <summary>The documents that applied commands were about, until <see cref="ControlFeed"/> wakes them.</summary>
    internal List<uint> Changed { get; } = [];

    /// <inheritdoc/>
    public void Apply(in CommittedBatch batch, ref ReplyWriter replies)
    {
        Span<byte> bytes = stackalloc byte[ControlReply.Bytes];
        foreach (CommittedEntry entry in batch)
        {
            ControlReply reply;
            lock (Gate)
            {
                reply = State.Apply(entry.Index, entry.Command, entry.Stamp);
            }

            Changed.Add(ControlCommand.DocumentOf(entry.Command));
            if (replies.IsWanted)
            {
                reply.Write(bytes);
                replies.Reply(entry, bytes);
            }
        }
    }

    /// <inheritdoc/>
    /// <remarks>The state is small: a few numbers for each document and member.</remarks>
    public ISnapshot Capture()
    {
        var target = new ByteBuffer();
        State.Write(target);
        return new View(target.Memory);
    }

    /// <inheritdoc/>
    public async ValueTask RestoreAsync(PipeReader reader, CancellationToken cancellationToken)
    {
        System.IO.Pipelines.ReadResult read = await reader.ReadAsync(cancellationToken).ConfigureAwait(false);
        while (!read.IsCompleted)
        {
            reader.AdvanceTo(read.Buffer.Start, read.Buffer.End);
            read = await reader.ReadAsync(cancellationToken).ConfigureAwait(false);
        }

        bool isValid = ControlState.TryRead(read.Buffer.ToArray(), out ControlState state);
        reader.AdvanceTo(read.Buffer.End);
        lock (Gate)
        {
            State = isValid
                ? state
                : throw new InvalidOperationException("the snapshot of the control group contradicts itself");
            RestoredIndex = state.Index;
        }
    }

    private sealed class View(ReadOnlyMemory<byte> bytes) : ISnapshot
    {
        public async ValueTask WriteAsync(PipeWriter writer, CancellationToken cancellationToken) =>
            _ = await writer.WriteAsync(bytes, cancellationToken).ConfigureAwait(false);
    }
}
