using System;
using System.IO;
using System.Linq;
using CoreEngine.Cli.Config;
using Xunit;

namespace CoreEngine.Cli.Tests.Config;

/// <summary>A file with replicas and address, changed in one place at a time. Reading it opens no socket.</summary>
public sealed class LayoutSettingsTests : IDisposable
{
    private const string Valid = """
        { 'client': '127.0.0.1:638{id}', 'directory': 'data-{n}', 'cluster': 'shop', /**/
          'replicas': 3, 'address': 'kv-{n}.test:7101' }
        """;

    private readonly ScratchDirectory _directory = new();

    public void Dispose() => _directory.Dispose();

    [Theory]
    [InlineData("", null, "kv-1", "127.0.0.1:7101")]
    [InlineData("", 2u, "other", "127.0.0.1:7101")]
    [InlineData("'replica': 2, 'listen': '127.0.0.{id}:7000',", null, "other", "127.0.0.2:7000")]
    public void The_ID_comes_from_the_host_name_the_flag_or_the_file(string more, uint? id, string host, string listen)
    {
        ReplicaConfig config = Load("/**/", more, id, host);
        EngineOptions options = config.Options;

        Assert.Equal((2u, _directory.Sub("data-1"), 6382), (config.Replica, options.Directory, config.Client.Port));
        Assert.Equal((listen, "kv-1.test:7101"), ($"{options.Listen}", $"{options.Advertise}"));
        Assert.Equal(["kv-0.test:7101", "kv-2.test:7101"], options.Peers.Select(static peer => $"{peer.EndPoint}"));
    }

    [Theory]
    [InlineData("/**/", "'peers': [{ 'replica': 1, 'address': 'a.test:1' }],", "peers: cannot be used")]
    [InlineData("/**/", "'join': true,", "join: cannot be used")]
    [InlineData("/**/", "'advertise': 'a.test:1',", "advertise: cannot be used")]
    [InlineData("/**/", "'protocol': 'hotstuff',", "cannot be used with HotStuff")]
    [InlineData("/**/", "'replica': 0,", "replica: must be 1 or more")]
    [InlineData("/**/", "'replica': 1,", "is the host of replica 2")]
    [InlineData("/**/", "'replica': 2,", "--replica: does not apply", 3u)]
    [InlineData("/**/", "", "--replica: is 0", 0u)]
    [InlineData("/**/", "'zone': 'eu west',", "zone: must be a name")]
    [InlineData("/**/", "'zone': [],", "zone: must be this replica's zone")]
    [InlineData("/**/", "'gridFailures': 1,", "zone: is required")]
    [InlineData("/**/", "'preferredZones': 'eu',", "preferredZones: must be a list")]
    [InlineData("/**/", "'inSyncTimeoutMs': 100,", "inSyncTimeoutMs: must be at least")]
    [InlineData("/**/", "'minInSync': 1,", "minInSync: must be from 2")]
    [InlineData("'cluster': 'shop',", "", "cluster: is missing")]
    [InlineData("'replicas': 3,", "", "replicas: is missing")]
    [InlineData("3,", "0,", "replicas: must be a whole number from 1")]
    [InlineData("kv-{n}", "kv", "address: is 'kv.test:7101'; expected a host and port with {id}")]
    [InlineData("kv-{n}", "kv-{ID}", "'kv-{ID}.test:7101', which has an unknown placeholder")]
    [InlineData("data-{n}", "data-{N}", "directory: is 'data-{N}', which has a placeholder")]
    [InlineData("kv-{n}", "db-{n}", "--replica: is required")]
    [InlineData("kv-{n}.test", "192.0.2.{id}", "address: 192.0.2.1:7101 is not a loopback", 1u)]
    [InlineData("638{id}", "7101", "a port of their own")]
    public void A_contradiction_is_named(string old, string text, string error, uint? id = null) => Assert.Contains(
        error, Assert.Throws<BadInputException>(() => Load(old, text, id, "kv-1")).Message, StringComparison.Ordinal);

    [Theory]
    [InlineData("kv-1", "b")]
    [InlineData("kv-2", "a")]
    public void The_replicas_take_the_listed_zones_in_turn(string host, string zone) =>
        Assert.Equal(zone, Load("/**/", "'zone': ['a', 'b'],", null, host).ToEngineOptions(static _ => { }).Zone);

    private ReplicaConfig Load(string old, string text, uint? id, string host)
    {
        string path = _directory.Sub("replica.json");
        File.WriteAllText(path, Valid.Replace(old, text, StringComparison.Ordinal).Replace('\'', '"'));
        return ReplicaConfigReader.Load(path, replica: id, hostName: host);
    }
}
