using System;
using System.Buffers;
using System.Collections.Generic;
using System.Linq;
using CoreEngine.Model;
using CoreEngine.Typed;
using CoreEngine.Typed.Json;
using Xunit;

namespace CoreEngine.Tests.Application;

public sealed partial class StateBufferTests
{
    private static readonly byte[] Kilobyte = new byte[1000];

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

    [Fact]
    public void Inspecting_each_of_many_values_does_not_copy_the_earlier_ones()
    {
        var buffer = new StateBuffer(0);
        long before = GC.GetAllocatedBytesForCurrentThread();
        for (int value = 0; value < 10_000; value++)
        {
            int start = buffer.Length;
            buffer.Write(Kilobyte);
            Assert.True(buffer.From(start).SequenceEqual(Kilobyte));
        }

        int length = buffer.Finish().Length;
        double allocated = GC.GetAllocatedBytesForCurrentThread() - before;

        Assert.InRange(allocated / length, 1, 2.5);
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
            if (random.Chance(1, 10))
            {
                int start = int.Max(0, expected.Count - (int)random.Between(0, 10_000));
                Assert.Equal(expected[start..].ToArray(), buffer.From(start).ToArray());
            }
        }

        Assert.Equal(expected.ToArray(), buffer.Finish().ToArray());
    }

    [Replicated]
    internal sealed partial class Text
    {
        private readonly List<string> _lines = [];

        [Command]
        public void Append(string line, int count) => _lines.AddRange(Enumerable.Repeat(line, count));
    }
}
