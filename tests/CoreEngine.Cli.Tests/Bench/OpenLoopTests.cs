// Goal: an open loop tells of a stall as all who would have come saw it (no coordinated omission), deals out arrivals
// by its schedule alone, and doubts a run that contradicts itself.
// Method: a server on loopback that answers at once, and stands still once; schedules and results made by hand.
using System;
using System.Diagnostics;
using System.Net;
using System.Net.Sockets;
using System.Threading;
using CoreEngine.Cli.Bench;
using Xunit;

namespace CoreEngine.Cli.Tests.Bench;

public sealed class OpenLoopTests
{
    private const int StallMs = 300;

    [Fact]
    public void A_stall_counts_for_all_that_would_have_come_meanwhile()
    {
        using var server = new StallingServer(stallAtReply: 300);
        using var load = new RespOpenLoad(server.Address, new OpenShape(16, 1000, Run: 1, Quorum: 0), null, null);

        OpenRun run = load.Run(0, 1, CancellationToken.None);

        // A closed loop would have had one slow operation of hundreds: its p90 would know nothing of the stall. Here
        // three of ten arrivals came while the server stood still, evenly spread over its time.
        Assert.InRange(run.Offered, 850, 1150);
        Assert.True(run.P90Us > StallMs * 1000 * 0.4, $"{run}");
        Assert.True(run.P999Us > StallMs * 1000 * 0.85, $"{run}");
        Assert.Equal(0, run.Refused + run.Unknown);
    }

    [Fact]
    public void A_schedule_depends_on_its_seed_alone()
    {
        var first = new OpenSchedule(1000, 7, start: 0);
        var same = new OpenSchedule(1000, 7, start: 0);
        var other = new OpenSchedule(1000, 8, start: 0);
        bool differs = false;
        const int Arrivals = 10_000;
        for (int i = 0; i < Arrivals; i++)
        {
            Assert.Equal(first.Next, same.Next);
            differs |= first.Next != other.Next;
            long before = first.Next;
            first.Advance();
            same.Advance();
            other.Advance();
            Assert.True(first.Next >= before);
        }

        // The mean of ten thousand exponential gaps is within 5 % of what was asked for.
        Assert.True(differs);
        Assert.InRange(first.Next / (double)Stopwatch.Frequency, Arrivals / 1000.0 * 0.95, Arrivals / 1000.0 * 1.05);
    }

    [Fact]
    public void A_run_that_contradicts_itself_is_doubted()
    {
        var sound = new OpenRun { Offered = 10_000, Achieved = 10_000, MeanUs = 1000, UnderWay = 10.2 };
        Assert.Equal("", sound.Doubt);
        Assert.Contains("LITTLE", (sound with { UnderWay = 14 }).Doubt, StringComparison.Ordinal);
        Assert.Contains("LITTLE", (sound with { UnderWay = 7 }).Doubt, StringComparison.Ordinal);
        Assert.Contains("saturated", (sound with { Achieved = 9000 }).Doubt, StringComparison.Ordinal);
        Assert.Contains("refused", (sound with { Refused = 1 }).Doubt, StringComparison.Ordinal);
        Assert.Contains("BROKEN", (sound with { Violation = "twice" }).Doubt, StringComparison.Ordinal);
    }

    /// <summary>Answers whatever comes with one +OK per SET; once, it stands still for all connections.</summary>
    private sealed class StallingServer : IDisposable
    {
        private readonly TcpListener _listener = new(IPAddress.Loopback, 0);
        private readonly Lock _gate = new();
        private readonly int _stallAt;
        private int _replies;

        internal StallingServer(int stallAtReply)
        {
            _stallAt = stallAtReply;
            _listener.Start();
            new Thread(Accept) { IsBackground = true }.Start();
        }

        internal IPEndPoint Address => (IPEndPoint)_listener.LocalEndpoint;

        public void Dispose() => _listener.Dispose();

        private void Accept()
        {
            try
            {
                while (true)
                {
                    Socket client = _listener.AcceptSocket();
                    new Thread(() => Serve(client)) { IsBackground = true }.Start();
                }
            }
            catch (SocketException)
            {
                // The listener was disposed: the test is over.
            }
        }

        private void Serve(Socket client)
        {
            using Socket mine = client;
            mine.NoDelay = true;
            byte[] received = new byte[64 * 1024];
            int count;
            while ((count = mine.Receive(received)) > 0)
            {
                // A command begins with its star; values and keys hold none.
                foreach (byte value in received.AsSpan(0, count))
                {
                    if (value == '*')
                    {
                        Pass();
                    }
                    else if (value == 'P')
                    {
                        mine.Send("+PONG\r\n"u8);
                    }
                    else if (value == 'E')
                    {
                        mine.Send("+OK\r\n"u8);
                    }
                }
            }
        }

        /// <summary>One at a time, so that all wait while one stands still.</summary>
        private void Pass()
        {
            lock (_gate)
            {
                if (++_replies == _stallAt)
                {
                    Thread.Sleep(StallMs);
                }
            }
        }
    }
}
