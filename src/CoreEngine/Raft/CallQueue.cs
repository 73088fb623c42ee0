using System;
using System.Buffers;
using System.Buffers.Binary;
using System.Collections.Generic;
using CoreEngine.IO.Transport;
using CoreEngine.Model;
using CoreEngine.Protocol;

namespace CoreEngine.Raft;

/// <summary>The calls that the leader has taken and not appended yet, in the frames that brought them.</summary>
internal sealed class CallQueue(Forwarding forwarding)
{
    private const int BytesMax = Limits.UncommittedBytesMax;

    private readonly Queue<Frame> _frames = [];
    private readonly Stack<Frame> _free = [];

    internal long Bytes { get; private set; }

    internal bool IsEmpty => _frames.Count == 0;

    /// <summary>When the oldest call is no longer worth running. Monotonic nanoseconds.</summary>
    internal long Deadline => _frames.TryPeek(out Frame? first) ? first.Deadline : long.MaxValue;

    internal bool HasRoom(int bytes) => Bytes + bytes <= BytesMax;

    internal void Add(in FrameHeader header, ReadOnlySpan<byte> calls, long deadline)
    {
        Frame frame = _free.TryPop(out Frame? free) ? free : new();
        (frame.Header, frame.Deadline, frame.Array) = (header, deadline, ArrayPool<byte>.Shared.Rent(calls.Length));
        calls.CopyTo(frame.Array);
        frame.Rest = frame.Array.AsMemory(0, calls.Length);
        _frames.Enqueue(frame);
        Bytes += calls.Length;
    }

    /// <summary>Lists the oldest calls, with the plan to pass them.</summary>
    internal void Peek(List<PlannedCall> calls, int countMax)
    {
        foreach (Frame frame in _frames)
        {
            for (ReadOnlyMemory<byte> rest = frame.Rest; !rest.IsEmpty; rest = rest[calls[^1].Proposal.Length..])
            {
                if (calls.Count == countMax)
                {
                    return;
                }

                int size = ProposalReader.SizeOf(BinaryPrimitives.ReadInt32LittleEndian(rest.Span));
                calls.Add(new(rest[..size], CallPlan.Pass));
            }
        }
    }

    /// <summary>Removes calls from the oldest frame.</summary>
    /// <param name="refusal">Default if they were appended.</param>
    /// <param name="isInUse">A worker may still read the frame.</param>
    internal void Remove(int bytes, Refusal refusal, bool isInUse = false)
    {
        Frame frame = _frames.Peek();
        if (refusal.Code != RefusalCode.None)
        {
            forwarding.Refuse(frame.Header, frame.Rest.Span[..bytes], refusal);
        }

        (frame.Rest, Bytes) = (frame.Rest[bytes..], Bytes - bytes);
        if (frame.Rest.IsEmpty)
        {
            if (!isInUse)
            {
                ArrayPool<byte>.Shared.Return(frame.Array);
            }

            (frame.Array, frame.Rest) = ([], default);
            _free.Push(_frames.Dequeue());
        }
    }

    /// <summary>Refuses the frames whose deadline is not after this time, up to the first other one.</summary>
    internal void Refuse(long dueNs, Refusal refusal, bool isInUse = false)
    {
        while (!IsEmpty && Deadline <= dueNs)
        {
            Remove(_frames.Peek().Rest.Length, refusal, isInUse);
        }
    }

    private sealed class Frame
    {
        internal FrameHeader Header { get; set; }

        internal long Deadline { get; set; }

        internal byte[] Array { get; set; } = [];

        internal ReadOnlyMemory<byte> Rest { get; set; }
    }
}
