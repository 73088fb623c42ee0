using System;
using System.IO;
using System.Linq;
using CoreEngine.Members.Records;
using Xunit;

namespace CoreEngine.Tests.Members;

public sealed class RecordFileTests : IDisposable
{
    private readonly string _directory = Directory.CreateTempSubdirectory("coreengine-record-").FullName;

    private string FilePath => Path.Combine(_directory, RecordFile.Name);

    public void Dispose() => Directory.Delete(_directory, recursive: true);

    [Theory]
    [InlineData(0)]
    [InlineData(1)]
    public void Either_line_holds_the_record_and_the_next_write_repairs_the_other(int torn)
    {
        var record = new ReplicaRecord { Exit = ExitPhase.Outside, Reason = "retiré \"here\"\n", RetiredAt = 7 };
        RecordFile.Write(_directory, new());
        RecordFile.Write(_directory, record);
        Tear(torn);
        Assert.Equivalent(record, RecordFile.Read(_directory), strict: true);

        RecordFile.Write(_directory, record with { RetiredAt = 8 });
        Tear(1 - torn);
        Assert.Equal(8u, RecordFile.Read(_directory).RetiredAt);
        Tear(torn);
        Assert.Contains("is corrupt", Assert.Throws<EngineOpenException>(() => RecordFile.Read(_directory)).Message);
    }

    [Fact]
    public void A_reason_needs_no_more_space_beside_any_number_of_groups()
    {
        for (int count = 0; count <= 1500; count += 150)
        {
            uint[] groups = [.. Enumerable.Range(1 << 30, count).Select(id => (uint)id)];
            RecordFile.Write(_directory, new() { KnownGroups = groups });
            long bytes = new FileInfo(FilePath).Length;
            RecordFile.Write(_directory, new() { KnownGroups = groups, Reason = new('x', 1000) });
            Assert.Equal(bytes, new FileInfo(FilePath).Length);
            Assert.Equal(groups, RecordFile.Read(_directory).KnownGroups);
        }
    }

    [Theory]
    [InlineData("joins.txt", "This replica belongs to a cluster, and starts no new one.", "Waiting None  False 0")]
    [InlineData("incomplete.txt", "", "Joining None  False 0")]
    [InlineData("outside.txt", "replaced", "Member Outside replaced False 0")]
    [InlineData("outside.txt", "", "Member Outside  False 0")]
    [InlineData("second-cluster.txt", "led", "Member Stopped led False 0")]
    [InlineData("retiring.txt", "", "Member None  True 0")]
    [InlineData("retired.txt", "12", "Member None  False 12")]
    public void An_earlier_releases_marker_moves_into_the_record(string marker, string text, string expected)
    {
        File.WriteAllText(Path.Combine(_directory, marker), text);
        Assert.False(RecordFile.IsWritten(_directory));
        RecordFile.Write(_directory, RecordFile.Read(_directory));

        Assert.Equal([FilePath], Directory.GetFiles(_directory));
        ReplicaRecord it = RecordFile.Read(_directory);
        Assert.Equal(expected, $"{it.Entry} {it.Exit} {it.Reason} {it.IsHandingOver} {it.RetiredAt}");
    }

    private void Tear(int line)
    {
        byte[] file = File.ReadAllBytes(FilePath);
        file[(line * file.Length / 2) + 20] ^= 1;
        File.WriteAllBytes(FilePath, file);
    }
}
