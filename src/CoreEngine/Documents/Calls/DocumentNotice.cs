using System.Text;

namespace CoreEngine;

/// <summary>Reports that an object has been written. Read the object to get its current value.</summary>
/// <param name="Key">The names of the enclosing maps and of the object, joined by slashes. Empty if
/// <paramref name="IsMissed"/> is true.</param>
/// <param name="Element">The set element, the field name, the <see cref="ItemId"/> in a list or tree, or the key
/// removed from a <see cref="DocumentMapKind.KeepsKey"/> map. Empty if the notice concerns the whole object.</param>
/// <param name="IsMissed">Notices were lost, because the watcher fell behind or state was downloaded from another
/// replica. Read everything again.</param>
public readonly record struct DocumentNotice(string Key, string Element, bool IsMissed)
{
    /// <summary>Formats the notice, for example <c>cart/items: apple</c>.</summary>
    public override string ToString()
    {
        if (IsMissed)
        {
            return "changes were missed";
        }

        var text = new StringBuilder(Key);
        return Element.Length == 0 ? text.ToString() : text.Append(": ").Append(Element).ToString();
    }
}
