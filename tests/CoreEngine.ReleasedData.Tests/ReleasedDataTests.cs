// Goal: data stored by a release opens whole, replays to the same state, takes writes, and survives restarts.
// Method: the program that wrote the archives under tests/released-data checks them on this build. It must print what
// it printed on the release.
using System;
using System.Formats.Tar;
using System.IO;
using System.IO.Compression;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.IO.Log;
using Xunit;

namespace CoreEngine.ReleasedData.Tests;

public sealed class ReleasedDataTests(SampleProcess program) : IClassFixture<SampleProcess>, IDisposable
{
    private readonly string _root = Directory.CreateTempSubdirectory("coreengine-released-").FullName;

    public static TheoryData<string> Archives(string samples) =>
    [
        .. samples.Split().SelectMany(sample => Directory.GetFiles(AppContext.BaseDirectory, $"*-{sample}.tar.gz"))
            .Select(static path => Path.GetFileName(path)[..^".tar.gz".Length]).Order(StringComparer.Ordinal),
    ];

    public void Dispose() => Directory.Delete(_root, recursive: true);

    [FakeTimeTheory]
    [MemberData(nameof(Archives), "log snapshot")]
    public async Task Raw_groups_and_a_numbered_document_open_whole(string archive)
    {
        await CheckAsync(archive, static () => { });

        // 0.1.0 and 0.2.0 must refuse the directory from now on, because they would replay the new changes wrongly.
        byte[] bytes = await File.ReadAllBytesAsync(Path.Combine(_root, LogFormat.SuperblockFile));
        Assert.True(Superblock.TryChoose(bytes, out Superblock superblock, out _, out _));
        Assert.Equal(LogFormat.TimedDocuments, superblock.Features & LogFormat.TimedDocuments);
        Assert.Equal(LogFormat.RevisedDocuments, superblock.Features & LogFormat.RevisedDocuments);
    }

    [FakeTimeTheory]
    [Trait("Category", "Slow")]
    [MemberData(nameof(Archives), "typed sql-scripts documents replay recipes signed-raft hotstuff")]
    [MemberData(nameof(Archives), "versions transactions web-farm zones raised-shards healed")]
    [MemberData(nameof(Archives), "packed-names tags-and-limits classes spare-copy json-formats")]
    public Task A_crashed_application_opens_with_the_same_state(string archive) =>
        CheckAsync(archive, static () => { });

    /// <summary>In a cluster, the other replicas keep their databases.</summary>
    [FakeTimeTheory]
    [Trait("Category", "Slow")]
    [MemberData(nameof(Archives), "typed sql-scripts hotstuff versions classes")]
    public Task A_deleted_database_is_rebuilt_with_the_same_rows(string archive) =>
        CheckAsync(archive, () => Delete("*-1.db*"));

    [FakeTimeTheory]
    [MemberData(nameof(Archives), "typed")]
    public Task A_database_that_is_behind_the_log_catches_up(string archive) => CheckAsync(archive, () =>
    {
        Delete("*.db-*");
        Assert.All(Files("*.db"), static database => File.Move($"{database}.old", database, overwrite: true));
    });

    [FakeTimeTheory]
    [Trait("Category", "Slow")]
    [MemberData(nameof(Archives), "typed documents recipes versions transactions raised-shards packed-names classes")]
    [MemberData(nameof(Archives), "json-formats")]
    public Task A_backup_restores_to_the_same_state(string archive) => CheckAsync(archive, DeleteData);

    [FakeTimeTheory]
    [Trait("Category", "Slow")]
    [MemberData(nameof(Archives), "typed documents recipes")]
    public Task A_backup_restores_into_more_shards(string archive) => CheckAsync(archive, () =>
    {
        DeleteData();
        File.WriteAllText(Path.Combine(_root, Samples.SampleCluster.MoreShardsFile), string.Empty);
    });

    private void DeleteData()
    {
        Directory.Delete(Path.Combine(_root, "replica-1"), recursive: true);
        Array.ForEach(Directory.GetFiles(_root, "*.db*"), File.Delete);
    }

    private async Task CheckAsync(string archive, Action prepare)
    {
        string path = Path.Combine(AppContext.BaseDirectory, archive);
        await using var tar = new GZipStream(File.OpenRead($"{path}.tar.gz"), CompressionMode.Decompress);
        await TarFile.ExtractToDirectoryAsync(tar, _root, overwriteFiles: true);
        prepare();
        string output = await program.CheckAsync(archive.Split('-', 2)[1], _root);
        foreach ((string expected, string actual) in (await File.ReadAllLinesAsync($"{path}.txt"))
            .Zip(output.Split('\n')))
        {
            Assert.True(expected == actual, $"The release printed:\n{expected}\nThis build printed:\n{actual}");
        }

        Assert.Equal(await File.ReadAllTextAsync($"{path}.txt"), output);
    }

    private void Delete(string pattern) => Array.ForEach(Files(pattern), File.Delete);

    private string[] Files(string pattern)
    {
        string[] files = Directory.GetFiles(_root, pattern);
        Assert.NotEmpty(files);
        return files;
    }
}

[AttributeUsage(AttributeTargets.Method)]
internal sealed class FakeTimeTheoryAttribute : TheoryAttribute
{
    public FakeTimeTheoryAttribute() =>
        Skip = InstalledFactAttribute.Find("faketime") is null ? "faketime is not installed" : null;
}
