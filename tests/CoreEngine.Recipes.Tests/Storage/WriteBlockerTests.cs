using System.Linq;
using CoreEngine.Recipes.Storage;
using Xunit;

namespace CoreEngine.Recipes.Tests.Storage;

public sealed class WriteBlockerTests
{
    /// <summary>A replica that has restored a snapshot has added the same locks in another order.</summary>
    [Fact]
    public void The_blocker_does_not_depend_on_the_order_in_which_locks_were_added()
    {
        KeyLock[] locks = [Read(0, "a", "z"), Read(1, "a", "y"), Read(1, "a", "z"), Read(2, "a", "n")];
        for (int first = 0; first < locks.Length; first++)
        {
            var table = new LockTable();
            locks.Skip(first).Concat(locks.Take(first)).ToList().ForEach(table.Add);
            Assert.Equal(locks[1], table.FindWriteBlocker("m", locks[0].Owner));
        }
    }

    private static KeyLock Read(ulong owner, StoreKey start, StoreKey end) =>
        new(new(new("anchor", owner, 0), 0), new(start, end), 1, IsIntent: false, null);
}
