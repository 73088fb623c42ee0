// Goal: data stored by a release opens whole, takes writes, and survives a restart. Method: the archives under
// tests/released-data are checked by the program that wrote them, now running on this build.
using System;
using System.Diagnostics;
using System.Formats.Tar;
using System.IO;
using System.IO.Compression;
using System.Threading.Tasks;
using CoreEngine.IO.Log;
using CoreEngine.Tests.Support;
using Xunit;

namespace CoreEngine.Tests;

public sealed class ReleasedDataTests
{
    [NeedsFact(Need.FakeTime)]
    public Task A_released_log_with_compressed_segments_opens_whole() => CheckAsync("bdaa3b4-log");

    [NeedsFact(Need.FakeTime)]
    public Task Released_snapshots_and_the_log_after_them_open_whole_after_a_crash() => CheckAsync("bdaa3b4-snapshot");

    private static async Task CheckAsync(string sample)
    {
        using var scratch = new ScratchDirectory();
        await using FileStream file = File.OpenRead(Path.Combine(AppContext.BaseDirectory, $"{sample}.tar.gz"));
        await using var archive = new GZipStream(file, CompressionMode.Decompress);
        await TarFile.ExtractToDirectoryAsync(archive, scratch.Path, overwriteFiles: true);

        // The wall clock is set back so that the sample's session and keys have not expired.
        string host = Path.Combine(AppContext.BaseDirectory, "CoreEngine.Tests.Host.dll");
        string dotnet = Environment.GetEnvironmentVariable("DOTNET_HOST_PATH") ?? "dotnet";
        var start = new ProcessStartInfo(
            "faketime", ["-m", "2026-01-01 01:00:00", dotnet, host, "check-sample", scratch.Path])
        {
            RedirectStandardOutput = true,
            RedirectStandardError = true,
        };
        start.Environment["TZ"] = "UTC";
        start.Environment["FAKETIME_DONT_FAKE_MONOTONIC"] = "1";
        start.Environment["FAKETIME_FORCE_MONOTONIC_FIX"] = "0";
        using Process process = Process.Start(start)!;
        string log = await process.StandardError.ReadToEndAsync();
        await process.WaitForExitAsync();
        Assert.True(process.ExitCode == 0, log);
        Assert.Equal("intact\n", await process.StandardOutput.ReadToEndAsync());

        // The release must refuse the directory from now on, because it would replay the new changes wrongly.
        byte[] bytes = await File.ReadAllBytesAsync(scratch.Sub(LogFormat.SuperblockFile));
        Assert.True(Superblock.TryChoose(bytes, out Superblock superblock, out _, out _));
        Assert.Equal(LogFormat.TimedDocuments, superblock.Features & LogFormat.TimedDocuments);
    }
}
