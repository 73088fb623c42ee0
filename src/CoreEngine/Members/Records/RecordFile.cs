using System;
using System.IO;
using System.Linq;
using System.Text;
using System.Text.Json;
using System.Text.Json.Serialization;
using CoreEngine.IO.Ring;
using CoreEngine.Model;

namespace CoreEngine.Members.Records;

/// <summary>Stores a <see cref="ReplicaRecord"/> as two equal lines: a checksum, JSON and padding. All members block.
/// </summary>
/// <remarks>The lines are overwritten one after the other, so a change needs no free space and survives a power cut.
/// </remarks>
internal static class RecordFile
{
    internal const string Name = "membership";
    private const int BlockBytes = 4096;

    /// <summary>What a line keeps free for a reason.</summary>
    private const int ReasonBytes = 1024;
    private const int ChecksumChars = 9;

    /// <exception cref="EngineOpenException">The record is corrupt.</exception>
    internal static ReplicaRecord Read(string directory)
    {
        string path = Path.Combine(directory, Name);
        ReplicaRecord record = !File.Exists(path) ? ReplicaRecord.Unwritten
            : HalvesOf(File.ReadAllBytes(path)).Select(Parse).FirstOrDefault(static it => it is not null)
                ?? throw new EngineOpenException(
                    $"{path} is corrupt, so this replica cannot tell whether it is a member. Unless it was retired, "
                    + "replaced or still being added, delete that file, which holds no data. Otherwise empty the "
                    + "data directory");
        return MarkerFiles.Import(directory, record);
    }

    /// <summary>Whether <see cref="Read"/> finds all in this file.</summary>
    internal static bool IsWritten(string directory) =>
        File.Exists(Path.Combine(directory, Name)) && !MarkerFiles.In(directory).Any();

    /// <exception cref="IOException">The file holds this record or the previous one.</exception>
    internal static void Write(string directory, ReplicaRecord record)
    {
        string path = Path.Combine(directory, Name);
        string json = JsonSerializer.Serialize(record, RecordJson.Default.ReplicaRecord);
        string line = ChecksumOf(json) + json;
        byte[][] halves = HalvesOf(File.Exists(path) ? File.ReadAllBytes(path) : []);
        int needed = line.Length + (record.Reason is null ? ReasonBytes : 1);
        if (needed > halves[0].Length)
        {
            line = line.PadRight((((needed / BlockBytes) + 1) * BlockBytes) - 1) + "\n";
            DurableFile.Write(directory, Name, line + line);
        }
        else
        {
            // The line that a reader would use goes last.
            line = line.PadRight(halves[0].Length - 1) + "\n";
            int first = Parse(halves[0]) is null ? 0 : line.Length;
            DurableFile.Overwrite(directory, Name, first, line);
            DurableFile.Overwrite(directory, Name, line.Length - first, line);
        }

        foreach (string marker in MarkerFiles.In(directory))
        {
            DurableFile.Delete(directory, marker);
        }
    }

    private static byte[][] HalvesOf(byte[] file) => [file[..(file.Length / 2)], file[(file.Length / 2)..]];

    private static ReplicaRecord? Parse(byte[] half)
    {
        string line = Encoding.ASCII.GetString(half).TrimEnd();
        return line.Length > ChecksumChars
            && line.StartsWith(ChecksumOf(line[ChecksumChars..]), StringComparison.Ordinal)
                ? JsonSerializer.Deserialize(line[ChecksumChars..], RecordJson.Default.ReplicaRecord)
                : null;
    }

    private static string ChecksumOf(string json) => $"{Crc32C.Compute(Encoding.ASCII.GetBytes(json)):x8} ";
}

[JsonSerializable(typeof(ReplicaRecord))]
internal sealed partial class RecordJson : JsonSerializerContext;
