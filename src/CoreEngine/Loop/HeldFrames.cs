using System;
using CoreEngine.IO.Transport;

namespace CoreEngine.Loop;

/// <summary>Sorts a turn's small frames by group, so that each group is loaded into the cache once for all of them.
/// </summary>
/// <remarks>Shard's thread only. A group's frames keep their order, and none is held beyond the turn.</remarks>
internal sealed class HeldFrames
{
    private const int FramesMax = 4096;
    private const int BodyBytesMax = 2048;
    private const int BytesMax = 512 * 1024;

    /// <summary>Numbered from 1; 0 ends a group's list.</summary>
    private Frame[] _frames = [];
    private byte[] _bodies = [];
    private int _count;
    private int _bytes;

    /// <summary>Copies a frame for its group. False if it is large, or the turn has too many.</summary>
    internal bool TryHold(GroupRuntime group, in FrameHeader header, ReadOnlySpan<byte> body)
    {
        if (_count == FramesMax || body.Length > BodyBytesMax || _bytes + body.Length > BytesMax)
        {
            return false;
        }

        if (_frames.Length == 0)
        {
            (_frames, _bodies) = (new Frame[FramesMax + 1], new byte[BytesMax]);
        }

        body.CopyTo(_bodies.AsSpan(_bytes));
        _frames[++_count] = new Frame { Header = header, Offset = _bytes, Length = body.Length };
        _bytes += body.Length;
        ref ScheduleEntry entry = ref group.Schedule;
        (entry.FirstFrame == 0 ? ref entry.FirstFrame : ref _frames[entry.LastFrame].Next) = _count;
        entry.LastFrame = _count;
        return true;
    }

    /// <summary>Takes a group's oldest frame. Its body is valid until <see cref="Clear"/>.</summary>
    internal bool TryTake(GroupRuntime group, out FrameHeader header, out ReadOnlySpan<byte> body)
    {
        header = default;
        body = default;
        if (group.Schedule.FirstFrame == 0)
        {
            return false;
        }

        ref Frame frame = ref _frames[group.Schedule.FirstFrame];
        group.Schedule.FirstFrame = frame.Next;
        header = frame.Header;
        body = _bodies.AsSpan(frame.Offset, frame.Length);
        return true;
    }

    /// <summary>Every group has taken its frames.</summary>
    internal void Clear() => (_count, _bytes) = (0, 0);

    private struct Frame
    {
        internal FrameHeader Header;
        internal int Offset;
        internal int Length;
        internal int Next;
    }
}
