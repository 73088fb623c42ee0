// Goal: segments are made ready without standing in the way of the log's writes, and in time. Method: a ring in memory
// tells which zeroes are written; the log is two numbers: whether it writes, and how much it has written.
using System;
using System.Collections.Generic;
using CoreEngine.IO.Log;
using CoreEngine.IO.Ring;
using Xunit;

namespace CoreEngine.IO.Tests.Log;

public sealed class SpareSegmentsTests : IDisposable
{
    private const int Piece = 64 * 1024;
    private const int Segment = 4 * 1024 * 1024;

    private readonly MemoryIoRing _ring = new();
    private readonly List<int> _zeroes = [];
    private readonly SpareSegments _spares;

    public SpareSegmentsTests()
    {
        _ring.Fault = op =>
        {
            if (op.Kind == IoKind.Zero && (op.Flags & IoFlags.MayAllocate) == 0)
            {
                _zeroes.Add(op.Length);
            }

            return null;
        };
        _spares = new SpareSegments(_ring, Segment, wanted: 2, Piece) { IsLogBusy = true };
        _spares.Begin(7);
    }

    public void Dispose() => _ring.Dispose();

    [Fact]
    public void Io_WithoutAReadySegment_ZeroesWaitForNothing()
    {
        Run(static () => false);
        Assert.Equal(1, _spares.Count);
        Assert.All(_zeroes[..4], static length => Assert.Equal(16 * Piece, length));
    }

    [Fact]
    public void Io_BesideALogThatWrites_ZeroesComeFourForEachOfItsBytes()
    {
        Run(static () => false);
        _zeroes.Clear();
        int written = 0;
        Run(() =>
        {
            _spares.LogWrote(Piece / 4);
            written += Piece / 4;
            return _spares.Count < 2;
        });
        Assert.All(_zeroes, static length => Assert.Equal(Piece, length));
        Assert.InRange(written, (Segment / 4) - (2 * Piece), (Segment / 4) + (2 * Piece));
    }

    [Fact]
    public void Io_BesideLargeWrites_OnlyTheFirstChunkIsWritten()
    {
        for (int i = 0; i < 32; i++)
        {
            _spares.LogWrote(1024 * 1024);
        }

        Run(() =>
        {
            _spares.LogWrote(1024 * 1024);
            return _spares.Count < 2;
        });
        Assert.Equal([16 * Piece, Piece], _zeroes);
    }

    [Fact]
    public void Io_BesideALogAtRest_ZeroesGoOnByThemselves()
    {
        Run(static () => false);
        _spares.IsLogBusy = false;
        Run(static () => false);
        Assert.Equal(2, _spares.Count);
    }

    /// <summary>Until nothing goes on, and the log has nothing to add.</summary>
    private void Run(Func<bool> write)
    {
        Span<IoEvent> events = stackalloc IoEvent[4];
        do
        {
            _spares.Pump();
            int count = _ring.SubmitAndReap(events, 0);
            for (int i = 0; i < count; i++)
            {
                Assert.Equal(0, _spares.OnEvent(events[i].Result));
            }
        }
        while (_spares.IsRunning || write());
    }
}
