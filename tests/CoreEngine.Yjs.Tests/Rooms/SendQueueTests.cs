using System;
using CoreEngine.Yjs.Rooms;
using Xunit;

namespace CoreEngine.Yjs.Tests.Rooms;

public sealed class SendQueueTests
{
    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void A_large_update_and_the_answer_that_repeats_it_do_not_make_a_slow_reader(bool isAnswerFirst)
    {
        using var queue = new SendQueue(1000, TimeSpan.FromMinutes(1));
        Action[] steps = [() => queue.Add(new byte[5000]), () => queue.AddAnswer(new byte[5000])];
        steps[isAnswerFirst ? 1 : 0]();
        steps[isAnswerFirst ? 0 : 1]();
        Assert.Null(queue.Closure);

        queue.AddAnswer(new byte[5000]);
        Assert.Equal(CloseReason.SlowReader, queue.Closure?.Reason);
    }
}
