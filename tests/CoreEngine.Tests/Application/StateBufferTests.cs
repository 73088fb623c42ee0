using System;
using System.Collections.Generic;
using System.Linq;
using CoreEngine.Model;
using CoreEngine.Typed;
using CoreEngine.Typed.Codecs;
using Xunit;

namespace CoreEngine.Tests.Application;

public sealed partial class StateBufferTests
{
    [Fact]
    public void Capturing_a_state_that_has_grown_allocates_about_twice_its_text()
    {
        const int Lines = 10_000;
        string line = new('x', 1000);
        var machine = new Text();
        ((IReleasedMachine)machine).VerifyRelease();
        machine.Append(line, Lines * 4 / 5);
        _ = ((IStateMachine)machine).Capture();
        machine.Append(line, Lines / 5);

        long before = GC.GetAllocatedBytesForCurrentThread();
        _ = ((IStateMachine)machine).Capture();
        double allocated = GC.GetAllocatedBytesForCurrentThread() - before;

        Assert.InRange(allocated / (Lines * line.Length), 1, 2.5);
    }

    [Theory]
    [InlineData(0)]
    [InlineData(10_000)]
    [InlineData(10_000_000)]
    public void The_buffer_returns_what_was_written(int capacity)
    {
        var random = new Prng(1);
        var buffer = new StateBuffer(capacity);
        List<byte> expected = [];
        for (int step = 0; step < 250; step++)
        {
            int count = (int)random.Between(0, 3000);
            buffer.GetSpan(count * (int)random.Between(1, 30)).Fill((byte)step);
            buffer.Advance(count);
            expected.AddRange(Enumerable.Repeat((byte)step, count));
        }

        Assert.Equal(expected.ToArray(), buffer.Finish().ToArray());
    }

    [Replicated(Deterministic = true)]
    internal sealed partial class Text
    {
        private readonly List<string> _lines = [];

        [Command]
        public void Append(string line, int count) => _lines.AddRange(Enumerable.Repeat(line, count));
    }
}
