// Goal: a replica whose volume is missing does not start empty. Method: starts one with a given table of mounts.
using System;
using System.IO;
using System.Net;
using System.Threading.Tasks;
using CoreEngine.Cli.Cluster;
using CoreEngine.IO.Ring;
using CoreEngine.Shards;
using CoreEngine.Tests.Support;
using Xunit;

namespace CoreEngine.Tests;

public sealed class MissingVolumeTests : IDisposable
{
    private const string Root = "/dev/sda1 / ext4 rw 0 0";
    private const string Layer = "overlay / overlay rw,lowerdir=/a,upperdir=/b 0 0";

    private readonly ScratchDirectory _scratch = new();

    public void Dispose() => _scratch.Dispose();

    [Theory]
    [InlineData("UUID=1 /srv/disk ext4 nofail", "/srv/disk/shop", "/srv/disk")]
    [InlineData("UUID=1\t/srv/disk/\text4\tnofail", "/srv/disk", "/srv/disk")]
    [InlineData(@"UUID=1 /srv/my\040disk ext4 nofail", "/srv/my disk/shop", "/srv/my disk")]
    [InlineData("UUID=1 /srv/disk ext4 nofail", "/srv/disk2/shop", null)]
    [InlineData("#UUID=1 /srv/disk ext4 nofail", "/srv/disk/shop", null)]
    [InlineData("UUID=1 none swap sw", "/srv/disk/shop", null)]
    [InlineData("UUID=1 /srv/mounted ext4 nofail", "/srv/mounted/shop", null)]
    [InlineData("UUID=1 /srv ext4 nofail", "/srv/mounted/shop", null)]
    public void A_declared_volume_is_missing_unless_a_mount_covers_it(string line, string directory, string? point) =>
        Assert.Equal(point, new MountTable(["", line], [Root, Line("/srv/mounted")]).FindUnmounted(directory));

    [Theory]
    [InlineData("none /srv ramfs rw 0 0", "ramfs")]
    [InlineData("overlay /srv overlay rw,upperdir=/b,fsync=volatile 0 0", "a volatile overlayfs")]
    [InlineData("overlay /srv overlay rw,upperdir=/run/upper 0 0", "tmpfs")]
    [InlineData("overlay /srv overlay rw,upperdir=/b 0 0", null)]
    [InlineData("/dev/zram0 /srv ext4 rw 0 0", "a disk in RAM")]
    [InlineData("/dev/ram12 /srv xfs rw 0 0", "a disk in RAM")]
    [InlineData("/dev/ramses/data /srv ext4 rw 0 0", null)]
    [InlineData("/dev/sdb /srv ext4 rw 0 0", null)]
    public void A_volume_that_a_reboot_empties_is_named(string line, string? kind) =>
        Assert.Equal(kind, new MountTable([], [Root, "tmpfs /run tmpfs rw 0 0", line]).FindVolatile("/srv/shop"));

    [Fact]
    public void A_link_to_a_volume_counts_as_that_volume()
    {
        _ = Directory.CreateSymbolicLink(_scratch.Sub("link"), "/srv/disk/shop");
        Assert.Equal("/srv/disk", new MountTable([Line("/srv/disk")], [Root]).FindUnmounted(_scratch.Sub("link/data")));
        Assert.False(new MountTable([], [Layer, Line("/srv/disk")]).IsInContainerLayer(_scratch.Sub("link/data")));
    }

    [Theory]
    [InlineData("disk", Root, "Mount it, or remove that line.")]
    [InlineData("backups", Root, "which holds the backups, is not mounted")]
    [InlineData("other", Layer, "would be deleted with the container")]
    [InlineData("other", "tmpfs / tmpfs rw 0 0", "is on tmpfs, so a reboot would lose")]
    public async Task An_empty_replica_refuses_to_start_until_its_volumes_are_mounted(
        string declared, string root, string cause)
    {
        string[] fstab = [Line(_scratch.Sub(declared))];
        EngineOpenException error = await Assert.ThrowsAsync<EngineOpenException>(() => OpenAsync(new(fstab, [root])));
        Assert.Contains(cause, error.Message, StringComparison.Ordinal);
        Assert.False(PilotedStart.IsFormatted(_scratch.Sub("disk/data")));

        await using Engine engine = await OpenAsync(new(fstab, [root, .. fstab, Line(_scratch.Sub("disk"))]));
        Assert.True(PilotedStart.IsFormatted(_scratch.Sub("disk/data")));
    }

    [Fact]
    public async Task A_directory_that_was_formatted_on_purpose_may_be_in_a_container()
    {
        Engine.Format(_scratch.Sub("disk/data"), Cluster.Id, 1);
        await using Engine engine = await OpenAsync(new([], [Layer]));
        Assert.Equal(Cluster.Id, engine.Cluster);
    }

    private static string Line(string point) => $"/dev/sdb {point} ext4 nofail";

    private Task<Engine> OpenAsync(MountTable mounts)
    {
        var layout = new ClusterLayout(1, "127.0.0.{id}:" + FreePorts.Find(1)[0]);
        EngineOptions options = layout.Expand(new EngineOptions
        {
            Cluster = Cluster.Id,
            Replica = 1,
            Directory = _scratch.Sub("disk/data"),
            Listen = (IPEndPoint)layout.PeerOf(1).EndPoint,
            SegmentBytes = 4 << 20,
        });
        return new PilotedStart(options)
        {
            Wait = TimeSpan.Zero,
            Mounts = () => mounts,
            Backups = (_scratch.Sub("backups/shop"), static file => file),
        }.OpenAsync(default);
    }
}
