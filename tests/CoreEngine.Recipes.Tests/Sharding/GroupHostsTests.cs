using System.Collections.Generic;
using CoreEngine.Recipes.Sharding;
using Xunit;

namespace CoreEngine.Recipes.Tests.Sharding;

public sealed class GroupHostsTests
{
    /// <summary>The local copy has not caught up, and the map is polled while each remote call times out.</summary>
    [Theory]
    [InlineData(1u)]
    [InlineData(3u)]
    [InlineData(5u)]
    public void Calls_reach_every_host_although_each_poll_prefers_the_local_one(uint self)
    {
        var hosts = new GroupHosts([1, 2, 3, 4, 5], self);
        HashSet<uint> tried = [self];
        for (int call = 0; call < 4; call++)
        {
            Assert.Equal(self, hosts.Preferred);
            hosts.Skip(self);
            uint remote = hosts.Preferred;
            Assert.True(tried.Add(remote), $"replica {remote} is tried again before the others");
            hosts.PreferSelf();
            hosts.Skip(remote);
        }
    }
}
