using System;
using System.Threading;
using CoreEngine.IO.Transport;
using CoreEngine.Model;
using Xunit;

namespace CoreEngine.IO.Tests.Transport;

/// <summary>One side of an exchange: sends its frames on both lanes, takes and checks the other side's.</summary>
internal sealed class ConformanceFlow(TransportRig side, uint peer, ulong seed, int frames)
{
    private readonly Prng _sizes = new(seed);
    private readonly byte[] _body = new byte[64 * 1024];
    private readonly ulong[] _sent = new ulong[2];
    private readonly ulong[] _taken = new ulong[2];

    private volatile bool _isDone;

    internal static void RunOnTwoThreads(ConformanceFlow first, ConformanceFlow second)
    {
        Exception? failure = null;
        Thread other = new(() => failure = Record.Exception(() => second.Run(first)));
        other.Start();
        Exception? own = Record.Exception(() => first.Run(second));
        other.Join();
        Assert.Null(own);
        Assert.Null(failure);
    }

    /// <summary>Until all is sent and all of the other side has come, on both. One thread per side: who is through goes
    /// on turning, as a shard does, for what it has handed over may still wait for room at the other side.</summary>
    internal void Run(ConformanceFlow other) => side.Until(
        () =>
        {
            _isDone |= Turn();
            return _isDone && other._isDone;
        },
        "the exchange");

    /// <summary>Sends and takes what can be sent and taken now; true when all is done.</summary>
    internal bool Turn()
    {
        bool moved = true;
        while (moved)
        {
            moved = Send() | Take();
        }

        side.Transport.Flush();
        ulong all = (ulong)frames * 2;
        return _sent[0] + _sent[1] == all && _taken[0] + _taken[1] == all;
    }

    private bool Send()
    {
        bool moved = false;
        for (int i = 0; i < 32; i++)
        {
            int lane = i & 1;
            if (_sent[lane] == (ulong)frames)
            {
                continue;
            }

            // Mostly small, sometimes large; the body repeats what it depends on, so the reader can check it.
            int size = (int)(_sizes.Chance(1, 50) ? _sizes.Between(0, _body.Length) : _sizes.Between(0, 300));
            ulong sequence = _sent[lane] + 1;
            _body.AsSpan(0, size).Fill(unchecked((byte)((int)sequence + size)));
            int cut = size / 3;
            ulong number = (sequence << 1) | (uint)lane;
            if (side.TrySend(peer, (Lane)lane, number, _body.AsSpan(0, cut), _body.AsSpan(cut, size - cut)))
            {
                _sent[lane]++;
                moved = true;
            }
        }

        side.Transport.Flush();
        return moved;
    }

    private bool Take()
    {
        bool moved = false;
        while (side.Transport.TryReceive(out FrameHeader header, out ReadOnlySpan<byte> body))
        {
            int lane = (int)(header.Sequence & 1);
            Assert.Equal(++_taken[lane], header.Sequence >> 1);
            byte fill = unchecked((byte)((int)(header.Sequence >> 1) + body.Length));
            Assert.Equal(-1, body.IndexOfAnyExcept(fill));
            moved = true;
        }

        return moved;
    }
}
