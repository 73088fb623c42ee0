using System.IO;
using System.Threading.Tasks;
using CoreEngine.Cli.Cluster;
using CoreEngine.Crypto;
using CoreEngine.Model;
using Xunit;

namespace CoreEngine.Cli.Tests.Commands;

public sealed class VerifyCertificateTests
{
    [Fact]
    public async Task The_tool_verifies_a_proof_offline_and_openssl_accepts_its_checkpoint()
    {
        using var scratch = new ScratchDirectory();
        string keys = scratch.Sub("keys");
        string export = scratch.Sub("out");
        string file = Path.Combine(keys, "write.proof");
        Assert.Equal(0, await Program.Main(["keys", "--dir", keys]));
        (byte[] proof, byte[] excerpt) = await ProveAsync(keys);
        await File.WriteAllBytesAsync(file, proof);
        Task<int> VerifyAsync(params string[] rest) =>
            Program.Main(["verify-certificate", file, "--keys", .. rest]);

        Assert.Equal(0, await VerifyAsync(keys, "--export", export));
        Assert.Equal("pay alice", await File.ReadAllTextAsync(Path.Combine(export, "command.bin")));
        Assert.Empty(await File.ReadAllBytesAsync(Path.Combine(export, "reply.bin")));
        await File.WriteAllBytesAsync(file, excerpt);
        Assert.Equal(1, await VerifyAsync(keys));
        Assert.Equal(0, await VerifyAsync(keys, "--inclusion-only", "--export", export));
        Assert.False(File.Exists(Path.Combine(export, "reply.bin")));
        Assert.Equal(0, await OpenSslAsync(keys, export, "checkpoint.bin"));
        Assert.Equal(1, await OpenSslAsync(keys, export, "command.bin"));
        await File.WriteAllBytesAsync(file, proof);
        Assert.Equal(0, await VerifyAsync(Directory.GetFiles(keys, "replica-*.pub")));
        Assert.Equal(1, await VerifyAsync(Path.Combine(keys, "replica-1.pub")));
        Assert.Equal(2, await VerifyAsync(Path.Combine(keys, "missing")));
        Assert.Equal(2, await VerifyAsync(keys, "--export", file));
        await File.WriteAllBytesAsync(file, proof[..^1]);
        Assert.Equal(1, await VerifyAsync(keys));
        await File.WriteAllBytesAsync(file, (byte[])[.. Evidence.Magic, .. proof]);
        Assert.Equal(1, await VerifyAsync(keys));
        File.Delete(file);
        Assert.Equal(2, await VerifyAsync(keys));
    }

    private static async Task<(byte[] Proof, byte[] Excerpt)> ProveAsync(string keys)
    {
        await using var cluster = new DiskCluster(4);
        foreach (uint id in cluster.Replicas)
        {
            var options = GroupOptions.HotStuff(KeyFiles.Load(keys, id), new() { AllowUnauthenticatedPeers = true });
            _ = await cluster.StartEngineAsync(id);
            _ = await cluster.StartGroupAsync(id, new StatelessMachine(), options);
        }

        Group group = cluster.Group(4);
        while (true)
        {
            if (await group.ProposeAsync("pay alice"u8, cluster.Timeout) is { Outcome: Outcome.Committed } receipt
                && await group.GetProofAsync(receipt.Coordinate) is { IsGranted: true, Proof: { } proof }
                && await group.GetLogExcerptAsync(receipt.Coordinate)
                    is { IsGranted: true, Proof: { Content.Threshold: not [] } excerpt })
            {
                return (proof.ToBytes(), excerpt.ToBytes());
            }
        }
    }

    private static async Task<int> OpenSslAsync(string keys, string export, string message)
    {
        string[] arguments =
        [
            "pkeyutl", "-verify", "-rawin", "-pubin", "-inkey", Path.Combine(keys, "threshold.pub"),
            "-in", Path.Combine(export, message), "-sigfile", Path.Combine(export, "checkpoint.sig"),
        ];
        return (await ChildProcess.RunAsync(["openssl", .. arguments])).ExitCode;
    }
}
