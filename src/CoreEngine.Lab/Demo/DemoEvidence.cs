using System;
using System.Collections.Generic;
using System.IO;
using System.Linq;
using System.Net;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Cli.Admin;
using CoreEngine.Cli.Cluster;
using CoreEngine.Cli.Resp;
using CoreEngine.Crypto;
using CoreEngine.Model;
using CoreEngine.Model.Signing;
using CoreEngine.Protocol.HotStuff;

namespace CoreEngine.Cli.Demo;

/// <summary>Exports evidence and a commit proof, and verifies them as a third party would.</summary>
internal static class DemoEvidence
{
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(30);

    /// <summary>Returns the labelled lines of the report.</summary>
    /// <exception cref="ClusterException">Evidence is missing, invalid or accuses an honest replica.</exception>
    internal static async Task<List<(string Label, string Text)>> CollectAsync(
        DemoDirectory directory, IReadOnlyList<IPEndPoint> honest, CancellationToken stop)
    {
        TrustedKeys keys = KeyFiles.LoadTrusted(directory.File(ServerCluster.KeyFolder));
        foreach (IPEndPoint endpoint in honest)
        {
            _ = Exports.SaveEvidence(await RequestAsync(endpoint, "EVIDENCE", stop), directory.Path);
        }

        string[] files = Directory.GetFiles(directory.Path, "evidence-*.bin");
        if (files.Length == 0)
        {
            throw new ClusterException($"no honest replica holds evidence against replica {DemoCluster.Equivocator}");
        }

        string proof = directory.File("proof.bin");
        _ = Exports.SaveProof(await RequestAsync(honest[0], "PROOF", stop), proof);
        return [.. files.SelectMany(file => DescribeEvidence(file, keys)), ("proof", DescribeProof(proof, keys))];
    }

    private static async Task<string> RequestAsync(IPEndPoint endpoint, string what, CancellationToken stop)
    {
        using RespConnection connection = await RespConnection.ConnectAsync(endpoint, Timeout, stop);
        long deadline = Environment.TickCount64 + (long)Timeout.TotalMilliseconds;
        RespReply reply;
        while ((reply = await connection.CallAsync("CE.ADMIN", what)).Type == RespReplyType.Error)
        {
            if (Environment.TickCount64 > deadline)
            {
                throw new ClusterException($"CE.ADMIN {what} failed at {endpoint}: {reply.String}");
            }

            await Task.Delay(100, stop);
        }

        return reply.String!;
    }

    private static List<(string, string)> DescribeEvidence(string file, TrustedKeys keys)
    {
        ReadOnlySpan<byte> bytes = File.ReadAllBytes(file);
        if (Evidence.Verify(bytes, keys) is not { Replica: DemoCluster.Equivocator } evidence)
        {
            throw new ClusterException($"{file} is invalid or accuses an honest replica");
        }

        List<(string, string)> lines = [("evidence", $"{evidence}, verified offline ({Path.GetFileName(file)})")];
        bytes = bytes[^(2 * SignedStatement.Bytes)..];
        while (SignedStatement.TryRead(ref bytes, out SignedStatement signed))
        {
            View view = signed.Statement.View;
            lines.Add((string.Empty, $"  term {view.Term} round {view.Round}: block "
                + $"{signed.Statement.BlockId.First:x16}, signature {Digest.Read(signed.Signature).First:x16}..."));
        }

        return lines;
    }

    private static string DescribeProof(string file, TrustedKeys keys) =>
        CommitProof.Parse(File.ReadAllBytes(file)).TryVerify(keys, out VerifiedCommit? commit, out string? error)
            ? $"the last write, at index {commit.Index}, is signed by replicas {string.Join(", ", commit.Signers)}"
                + $", verified offline ({Path.GetFileName(file)})"
            : throw new ClusterException($"{file} is invalid: {error}");
}
