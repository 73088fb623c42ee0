using System;
using System.Collections.Generic;
using System.IO;
using System.Linq;
using System.Text;
using CoreEngine.IO.Snapshots;

namespace CoreEngine.TestSupport;

/// <summary>Finds text in the bytes of a directory's files.</summary>
public static class FileSearch
{
    /// <summary>The files with either half of a text, which a page tag may split, or with it in a compressed snapshot.
    /// Compression keeps the first copy of a text that is unlike all other data.</summary>
    public static string[] Find(string directory, string text)
    {
        byte[] bytes = Encoding.UTF8.GetBytes(text);
        byte[][] halves = [bytes[..(bytes.Length / 2)], bytes[(bytes.Length / 2)..]];
        while (true)
        {
            string[] files = List();
            string[] found = Array.FindAll(
                files, file => Read(file).Any(part => halves.Any(half => part.AsSpan().IndexOf(half) >= 0)));

            // A file that was renamed meanwhile could have been missed.
            if (found is not [] || files.SequenceEqual(List()))
            {
                return found;
            }
        }

        string[] List() => [.. Directory.GetFiles(directory, "*", SearchOption.AllDirectories).Order()];
    }

    private static List<byte[]> Read(string path)
    {
        using var copy = new MemoryStream();
        try
        {
            // The lock file is empty, and cannot be opened.
            if (new FileInfo(path).Length > 0)
            {
                using var file = new FileStream(
                    path, FileMode.Open, FileAccess.Read, FileShare.ReadWrite | FileShare.Delete);
                file.CopyTo(copy);
            }
        }
        catch (FileNotFoundException)
        {
            return [];
        }

        List<byte[]> parts = [copy.ToArray()];
        for (int at = SnapshotFormat.FirstChunk;
            at < parts[0].Length
                && SnapshotChunk.TryRead(parts[0].AsSpan(at), out SnapshotChunk chunk, out ReadOnlySpan<byte> stored);
            at += chunk.Size)
        {
            byte[] raw = new byte[chunk.Raw];
            parts.Add(chunk.Codec == SnapshotCodec.Lz4 && Lz4Block.TryRestore(stored, raw) ? raw : []);
        }

        return parts;
    }
}
