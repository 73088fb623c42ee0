namespace CoreEngine.Protocol.Crdt.Text;

/// <summary>The visible size of a subtree.</summary>
internal record struct TextSize(int Points, int Units);

/// <summary>A node of a <see cref="RunTree"/>: a leaf of runs, or a branch that knows its children's sizes.</summary>
internal sealed class RunNode
{
    internal const int Capacity = 32;

    /// <param name="number">A leaf's number in the index, from 1; 0 for a branch.</param>
    internal RunNode(int number)
    {
        Number = number;
        Runs = IsLeaf ? new TextRun[Capacity] : [];
        Children = IsLeaf ? [] : new RunNode[Capacity];
        Sizes = IsLeaf ? [] : new TextSize[Capacity];
    }

    internal int Number { get; }

    internal bool IsLeaf => Number != 0;

    internal TextRun[] Runs { get; }

    internal RunNode[] Children { get; }

    internal TextSize[] Sizes { get; }

    internal int Count { get; set; }

    internal RunNode? Parent { get; private set; }

    /// <summary>The node's index among its parent's children.</summary>
    internal int Slot { get; private set; }

    /// <summary>The next leaf. Only the first leaf of an empty tree has no runs.</summary>
    internal RunNode? Next { get; set; }

    /// <summary>Adds a change of this node's size to its ancestors.</summary>
    internal void Resize(int points, int units)
    {
        for (RunNode node = this; node.Parent is { } parent; node = parent)
        {
            ref TextSize size = ref parent.Sizes[node.Slot];
            size = new(size.Points + points, size.Units + units);
        }
    }

    /// <summary>The size of the first runs or children.</summary>
    internal TextSize SizeBefore(int index)
    {
        (int points, int units) = (0, 0);
        for (int i = 0; i < index; i++)
        {
            points += IsLeaf ? Runs[i].Points : Sizes[i].Points;
            units += IsLeaf ? Runs[i].Units : Sizes[i].Units;
        }

        return new(points, units);
    }

    /// <summary>Links a node that took over the end of this one's content as its right sibling.</summary>
    /// <returns>The new root, if the tree grew.</returns>
    internal RunNode? AddSibling(RunNode sibling)
    {
        RunNode? root = null;
        if (Parent is null)
        {
            root = new RunNode(0) { Count = 1 };
            root.Adopt(0, this, default);
        }
        else if (Parent.Count == Capacity)
        {
            root = Parent.SplitBranch();
        }

        RunNode parent = Parent!;
        for (int i = parent.Count++; i > Slot + 1; i--)
        {
            parent.Adopt(i, parent.Children[i - 1], parent.Sizes[i - 1]);
        }

        parent.Sizes[Slot] = SizeBefore(Count);
        parent.Adopt(Slot + 1, sibling, sibling.SizeBefore(sibling.Count));
        return root;
    }

    private RunNode? SplitBranch()
    {
        var sibling = new RunNode(0) { Count = Capacity / 2 };
        Count -= sibling.Count;
        for (int i = 0; i < sibling.Count; i++)
        {
            sibling.Adopt(i, Children[Count + i], Sizes[Count + i]);
        }

        return AddSibling(sibling);
    }

    private void Adopt(int slot, RunNode child, TextSize size)
    {
        Children[slot] = child;
        Sizes[slot] = size;
        child.Parent = this;
        child.Slot = slot;
    }
}
