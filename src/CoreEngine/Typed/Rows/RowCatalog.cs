using System;
using System.IO;
using System.Text;
using CoreEngine.Protocol.Checkpoints;
using CoreEngine.Protocol.Releases;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Typed.Rows;

/// <summary>The form in which a release writes a row.</summary>
/// <param name="Migrations">The number of that release's last state migration for such rows.</param>
/// <param name="Bytes">Its exact <see cref="Codecs.Shape"/>.</param>
internal sealed record StoredShape(int Migrations, byte[] Bytes)
{
    /// <summary>For a table's shape: the later releases whose defaults its rows have, oldest first.</summary>
    internal StoredShape[] Suppliers { get; init; } = [];

    internal bool IsSame(StoredShape other) => Migrations == other.Migrations && Bytes.SequenceEqual(other.Bytes);

    internal static StoredShape Read(ref FieldReader reader) =>
        new((int)reader.Number(int.MaxValue), reader.Bytes(int.MaxValue).ToArray());

    internal void Write(ByteBuffer target)
    {
        target.Varint((ulong)Migrations);
        target.Bytes(Bytes);
    }
}

/// <param name="Key">JSON: a scalar's name, an array around a nullable type, or an object of parts. An enum is an
/// object with the member <c>$enum</c>, which has its numbers.</param>
/// <param name="Shapes">A row starts with its shape's position here, and then has its JSON.</param>
internal sealed record StoredTable(string Name, string Key, bool IgnoresCase, StoredShape[] Shapes)
{
    /// <summary>The key's exact shape, which adds the sizes of its integers and the names in its tuples.</summary>
    internal byte[] KeyShape { get; init; } = [];

    internal bool HasSameKeys(StoredTable other) =>
        Key == other.Key && IgnoresCase == other.IgnoresCase && KeyShape.SequenceEqual(other.KeyShape);
}

/// <summary>Says what the trees of a <see cref="RowVersion"/> hold, so that rows can be read without their class. It
/// also describes what a release would write.</summary>
/// <param name="Version">The application version that the rows have been raised to.</param>
/// <param name="Fields">The shape of the one row that has the class's other fields.</param>
/// <param name="Tables">A table's position gives its tree, so it never moves.</param>
internal sealed record RowCatalog(int Version, StoredShape Fields, StoredTable[] Tables)
{
    /// <summary>A hash of the name of each state migration, in their order. Empty if that is unknown.</summary>
    internal uint[] MigrationHashes { get; init; } = [];

    /// <exception cref="InvalidDataException">The bytes are not a catalog.</exception>
    internal static RowCatalog Parse(ReadOnlySpan<byte> bytes)
    {
        var reader = new FieldReader(bytes);
        (int version, StoredShape fields) = ((int)reader.Number(int.MaxValue), StoredShape.Read(ref reader));
        var tables = new StoredTable[reader.Number((ulong)bytes.Length)];
        foreach (ref StoredTable table in tables.AsSpan())
        {
            table = new(
                Encoding.UTF8.GetString(reader.Bytes(bytes.Length)),
                Encoding.UTF8.GetString(reader.Bytes(bytes.Length)),
                reader.Flag(),
                new StoredShape[reader.Number((ulong)bytes.Length)])
            {
                KeyShape = reader.Bytes(bytes.Length).ToArray(),
            };
            foreach (ref StoredShape shape in table.Shapes.AsSpan())
            {
                shape = StoredShape.Read(ref reader) with
                {
                    Suppliers = new StoredShape[reader.Number((ulong)bytes.Length)],
                };
                foreach (ref StoredShape supplier in shape.Suppliers.AsSpan())
                {
                    supplier = StoredShape.Read(ref reader);
                }
            }
        }

        uint[] hashes = new uint[reader.Number((ulong)bytes.Length)];
        foreach (ref uint hash in hashes.AsSpan())
        {
            hash = (uint)reader.Number(uint.MaxValue);
        }

        return reader.IsComplete
            ? new(version, fields, tables) { MigrationHashes = hashes }
            : throw new InvalidDataException("The catalog of the rows is malformed, or is from a later CoreEngine.");
    }

    /// <returns>Null for a member that has paused, or whose catalog only a later CoreEngine reads.</returns>
    internal static RowCatalog? Of(Release release)
    {
        try
        {
            return release.Rows.Length > Release.Paused.Length ? Parse(release.Rows) : null;
        }
        catch (InvalidDataException)
        {
            return null;
        }
    }

    /// <summary>Compares two releases, for the fields and the tables that both have.</summary>
    internal bool HasSameMigrations(RowCatalog other) => Fields.Migrations == other.Fields.Migrations
        && Array.TrueForAll(Tables, table => Array.TrueForAll(
            other.Tables, it => it.Name != table.Name || it.Shapes[0].Migrations == table.Shapes[0].Migrations));

    internal byte[] ToBytes()
    {
        var target = new ByteBuffer();
        target.Varint((ulong)Version);
        Fields.Write(target);
        target.Varint((ulong)Tables.Length);
        foreach (StoredTable table in Tables)
        {
            target.Bytes(Encoding.UTF8.GetBytes(table.Name));
            target.Bytes(Encoding.UTF8.GetBytes(table.Key));
            target.Varint(table.IgnoresCase ? 1UL : 0);
            target.Varint((ulong)table.Shapes.Length);
            target.Bytes(table.KeyShape);
            foreach (StoredShape shape in table.Shapes)
            {
                shape.Write(target);
                target.Varint((ulong)shape.Suppliers.Length);
                Array.ForEach(shape.Suppliers, supplier => supplier.Write(target));
            }
        }

        target.Varint((ulong)MigrationHashes.Length);
        Array.ForEach(MigrationHashes, hash => target.Varint(hash));
        return target.Written.ToArray();
    }
}
