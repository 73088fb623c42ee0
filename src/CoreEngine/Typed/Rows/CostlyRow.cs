using System;

namespace CoreEngine.Typed.Rows;

/// <summary>A row so large that each command which touches it is slow. Health names one at a time.</summary>
internal sealed class CostlyRow(int tree, byte[] key)
{
    internal const int BytesMin = 256 * 1024;

    private string? _problem;

    /// <returns>Null once the row has shrunk or is gone, and if no table of this release has it.</returns>
    internal string? Describe(RowSchema schema, RowVersion rows)
    {
        bool isCostly = rows.Tree(tree).Find(key) is { Exists: true, Value.Length: > BytesMin };
        return isCostly ? _problem ??= Name(schema, rows) : null;
    }

    private string? Name(RowSchema schema, RowVersion rows) => tree == RowVersion.FieldTree
        ? $"the fields that are no tables exceed {BytesMin / 1024} KiB, and every command may have to copy and "
            + "serialize them all. Move what grows into a Table"
        : Array.FindIndex(schema.LayoutOf(rows).Tables, it => it.Tree == tree) is >= 0 and var at
            ? $"the row {schema.Tables[at].DescribeKey(key)} of the table '{schema.Tables[at].Name}' exceeds "
                + $"{BytesMin / 1024} KiB, and each call that uses it reads it whole. Split it into several rows"
            : null;
}
