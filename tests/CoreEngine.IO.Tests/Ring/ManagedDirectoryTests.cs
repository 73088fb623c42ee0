// Goal: the file layer for Windows and macOS meets the contract of all rings. Method: their suite, run on Linux.
using CoreEngine.IO.Ring;
using Xunit;

namespace CoreEngine.IO.Tests.Ring;

public sealed class ManagedDirectoryTests : DiskRingConformance
{
    [Fact]
    public void A_failed_flush_fails_the_write_and_is_never_repeated()
    {
        using var directory = new ScratchDirectory();
        using IIoRing ring = Open(directory.Path);
        using var slab = new AlignedSlab(4096);

        // The device accepts writes and refuses fsync, an error that .NET's own flush ignores.
        int file = Run(ring, new IoOp(IoKind.Open, IoFlags.None, 0, 0, 0, 0, "/dev/zero"));
        var write = new IoOp(IoKind.Write, IoFlags.Durable, file, 0, slab.Address, 4096);

        Assert.Equal(-Errno.Invalid, Run(ring, write));
        Assert.Equal(-Errno.Io, Run(ring, write));
    }

    private protected override IIoRing Open(string directory) =>
        new PortableIoRing(new ManagedDirectory(directory, isReadOnly: false), isReadOnly: false);
}
