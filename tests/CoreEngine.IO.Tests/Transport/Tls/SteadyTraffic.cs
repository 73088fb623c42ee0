using System;
using System.Collections.Generic;
using CoreEngine.IO.Transport;
using Xunit;

namespace CoreEngine.IO.Tests.Transport.Tls;

/// <summary>Frames from everybody to everybody on both lanes, without a pause: each is taken at once, and comes once
/// and in its order.</summary>
internal sealed class SteadyTraffic
{
    private const ulong UnderWayMax = 50;

    private readonly TransportRig[] _rigs;
    private readonly Dictionary<(uint From, uint To, Lane Lane), Stream> _streams = [];

    internal SteadyTraffic(TransportRig[] rigs)
    {
        _rigs = rigs;
        foreach (TransportRig from in rigs)
        {
            foreach (TransportRig to in rigs)
            {
                for (Lane lane = Lane.Control; from != to && lane <= Lane.Bulk; lane++)
                {
                    _streams.Add((from.Replica, to.Replica, lane), new Stream());
                }
            }
        }
    }

    /// <summary>Goes on until the condition holds and everything has come.</summary>
    internal void Until(Func<bool> condition, string what) =>
        _rigs[0].Until(
            () =>
            {
                bool isEnding = condition();
                Turn(sends: !isEnding);
                return isEnding && IsThrough();
            },
            what);

    /// <summary>Delivers a new frame on every stream.</summary>
    internal void Advance(string what)
    {
        Turn(sends: true);
        Until(static () => true, what);
    }

    private bool IsThrough()
    {
        foreach (Stream stream in _streams.Values)
        {
            if (stream.Received != stream.Sent)
            {
                return false;
            }
        }

        return true;
    }

    private void Turn(bool sends)
    {
        foreach (TransportRig rig in _rigs)
        {
            rig.TakeEvents();
            foreach (((uint from, uint to, Lane lane), Stream stream) in _streams)
            {
                if (sends && from == rig.Replica && stream.Sent - stream.Received < UnderWayMax)
                {
                    bool isTaken = rig.TrySend(to, lane, ++stream.Sent, [(byte)lane]);
                    Assert.True(isTaken, $"{from} to {to}, {lane}: {string.Join(" / ", rig.Lines)}");
                }
            }

            rig.Transport.Flush();
            while (rig.Transport.TryReceive(out FrameHeader header, out ReadOnlySpan<byte> body))
            {
                Stream stream = _streams[(header.From, header.To, (Lane)body[0])];
                Assert.Equal(++stream.Received, header.Sequence);
            }
        }
    }

    private sealed class Stream
    {
        internal ulong Sent { get; set; }

        internal ulong Received { get; set; }
    }
}
